//! Draws a picture of the network as SVG: a circle for each node, a square for each transaction.
//!
//! The squares in a circle waited there. Those between two circles were accepted by one node and had not reached the other. Each node has
//! a color, which its transactions keep on their way. The drawing follows the viewer's light or dark theme.

use super::shown::{ShownFlight, ShownPicture};
use crate::output::table::grouped;
use std::{
    f64::consts::{PI, TAU},
    fmt::Write,
};

const WIDTH: f64 = 880.0;
const HEIGHT: f64 = 680.0;
/// The middle of the ring on which the nodes are.
const CENTER: Point = Point::at(440.0, 362.0);
const RING_RADIUS: f64 = 195.0;
const NODE_RADIUS_MAX: f64 = 62.0;
const SQUARE: f64 = 7.0;
/// A circle has at most this many squares, and the way to another node [`IN_FLIGHT_SQUARES_MAX`]. If there are more transactions, a square stands
/// for several.
const SQUARES_MAX: u64 = 60;
const IN_FLIGHT_SQUARES_MAX: u64 = 8;
/// Directions of neighbouring squares in a circle differ by the golden angle, so they are evenly spread.
const GOLDEN_ANGLE: f64 = 2.399_963;

const STYLE: &str = "\
.paper{fill:#faf9f5}.card{fill:#fff;stroke:#e3ded3}.line{stroke:#e3ded3;stroke-width:1.5}\
text{font-family:system-ui,sans-serif;font-size:13px;fill:#1b1a17}\
.title{font-size:22px;font-weight:700}.quiet{fill:#6b665c}.absent{fill:none;stroke:#c4513f;stroke-dasharray:5 5}\
.c0{fill:#2a7f86;stroke:#2a7f86}.c1{fill:#b8732a;stroke:#b8732a}.c2{fill:#7a5ea8;stroke:#7a5ea8}.c3{fill:#4b8037;stroke:#4b8037}\
.c4{fill:#b04a7a;stroke:#b04a7a}.c5{fill:#4a6fb0;stroke:#4a6fb0}.c6{fill:#8a7a1f;stroke:#8a7a1f}.c7{fill:#6d6d6d;stroke:#6d6d6d}\
.node{fill-opacity:.06;stroke-width:2.5}\
@media(prefers-color-scheme:dark){.paper{fill:#171613}.card{fill:#1f1e1a;stroke:#35332c}.line{stroke:#3d3a32}text{fill:#eceae3}.quiet{fill:#a39d8f}}";

#[derive(Clone, Copy)]
struct Point {
    x: f64,
    y: f64,
}

impl Point {
    const fn at(x: f64, y: f64) -> Self {
        Self { x, y }
    }

    fn towards(self, angle: f64, distance: f64) -> Self {
        Self::at(
            self.x + angle.cos() * distance,
            self.y + angle.sin() * distance,
        )
    }
}

/// A node and its place in the drawing.
struct Node<'a> {
    name: &'a str,
    /// `None` if the node has not reported.
    waiting: Option<u64>,
    center: Point,
    color: usize,
}

pub(super) fn draw(picture: &ShownPicture) -> String {
    let nodes = place_nodes(picture);
    let radius = node_radius(nodes.len());
    let for_each_square = transactions_for_each_square(picture);
    let mut svg = String::new();
    let mut add = |line: String| {
        let _ = writeln!(svg, "{line}");
    };
    add(format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\" aria-label=\"{}\">",
        title(picture)
    ));
    add(format!("<style>{STYLE}</style>"));
    add("<rect class=\"paper\" width=\"100%\" height=\"100%\"/>".into());
    add("<rect class=\"card\" x=\"20\" y=\"84\" width=\"840\" height=\"576\" rx=\"10\"/>".into());
    add(text(
        Point::at(24.0, 38.0),
        "title",
        "start",
        &title(picture),
    ));
    add(text(
        Point::at(24.0, 62.0),
        "quiet",
        "start",
        &subtitle(picture),
    ));
    let legend = match for_each_square {
        1 => "a square is a transaction".to_owned(),
        many => format!("a square is {} transactions", grouped(many)),
    };
    let legend =
        format!("{legend} · between two nodes: accepted by one, not yet received by the other");
    add(text(Point::at(844.0, 108.0), "quiet", "end", &legend));
    for (index, from) in nodes.iter().enumerate() {
        for to in nodes.iter().skip(index + 1) {
            add(line(from.center, to.center));
        }
    }
    for node in &nodes {
        add(circle(node, radius));
        for number in 0..node.waiting.unwrap_or(0).div_ceil(for_each_square) {
            add(waiting_square(node, radius, number));
        }
        label(node, radius).into_iter().for_each(&mut add);
    }
    for flight in &picture.in_flight {
        in_flight_squares(&nodes, radius, flight, for_each_square)
            .into_iter()
            .for_each(&mut add);
    }
    svg + "</svg>\n"
}

fn transactions_for_each_square(picture: &ShownPicture) -> u64 {
    let waiting = picture.parts.iter().map(|part| part.waiting);
    let flying = picture.in_flight.iter();
    let flying = flying.map(|flight| flight.transactions.len() as u64);
    let waiting = waiting.max().unwrap_or(0).div_ceil(SQUARES_MAX);
    waiting
        .max(flying.max().unwrap_or(0).div_ceil(IN_FLIGHT_SQUARES_MAX))
        .max(1)
}

fn title(picture: &ShownPicture) -> String {
    format!("The whole system at block {}", grouped(picture.height.0))
}

fn subtitle(picture: &ShownPicture) -> String {
    let under_way = match picture.waiting.len() as u64 {
        0 => "no transaction was under way".to_owned(),
        1 => "1 transaction was under way".to_owned(),
        many => format!("{} transactions were under way", grouped(many)),
    };
    match picture.missing.as_slice() {
        [] => format!("all validators reported · {under_way}"),
        missing => format!("{under_way} · without {}", escaped(&missing.join(", "))),
    }
}

/// Puts the nodes on a ring, in the order of their names.
fn place_nodes(picture: &ShownPicture) -> Vec<Node<'_>> {
    let reported = picture.parts.iter();
    let reported = reported.map(|part| (part.node.as_str(), Some(part.waiting)));
    let missing = picture.missing.iter().map(|name| (name.as_str(), None));
    let mut all: Vec<_> = reported.chain(missing).collect();
    all.sort_unstable();
    let count = all.len().max(1) as f64;
    let place = |(index, (name, waiting))| {
        let angle = -PI / 2.0 - PI / count + TAU * index as f64 / count;
        Node {
            name,
            waiting,
            center: CENTER.towards(angle, RING_RADIUS),
            color: index % 8,
        }
    };
    all.into_iter().enumerate().map(place).collect()
}

/// Neighbours on the ring must not touch.
fn node_radius(nodes: usize) -> f64 {
    let between_neighbours = 2.0 * RING_RADIUS * (PI / nodes.max(2) as f64).sin();
    (between_neighbours * 0.36).min(NODE_RADIUS_MAX)
}

fn text(at: Point, class: &str, anchor: &str, content: &str) -> String {
    let Point { x, y } = at;
    format!(
        "<text class=\"{class}\" x=\"{x:.1}\" y=\"{y:.1}\" text-anchor=\"{anchor}\">{content}</text>"
    )
}

fn line(from: Point, to: Point) -> String {
    format!(
        "<line class=\"line\" x1=\"{:.1}\" y1=\"{:.1}\" x2=\"{:.1}\" y2=\"{:.1}\"/>",
        from.x, from.y, to.x, to.y
    )
}

fn circle(node: &Node<'_>, radius: f64) -> String {
    let Point { x, y } = node.center;
    let class = match node.waiting {
        Some(_) => format!("node c{}", node.color),
        None => "absent".to_owned(),
    };
    format!(
        "<circle class=\"card\" cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"{radius:.1}\"/><circle class=\"{class}\" cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"{radius:.1}\"/>"
    )
}

/// One of the squares in a node's circle.
fn waiting_square(node: &Node<'_>, radius: f64, number: u64) -> String {
    let number = number as f64;
    let share = ((number + 0.5) / SQUARES_MAX as f64).sqrt();
    let distance = (radius - SQUARE) * share;
    square(
        node.center.towards(number * GOLDEN_ANGLE, distance),
        node.color,
    )
}

fn square(center: Point, color: usize) -> String {
    let (x, y) = (center.x - SQUARE / 2.0, center.y - SQUARE / 2.0);
    format!(
        "<rect class=\"c{color}\" x=\"{x:.1}\" y=\"{y:.1}\" width=\"{SQUARE}\" height=\"{SQUARE}\" rx=\"1.5\"/>"
    )
}

/// The node's name and the number of transactions, outside of the ring.
fn label(node: &Node<'_>, radius: f64) -> [String; 2] {
    let Point { x, y } = node.center;
    let distance = radius + 12.0;
    let (anchor, x, y) = if x < CENTER.x - 1.0 {
        ("end", x - distance, y - 3.0)
    } else if x > CENTER.x + 1.0 {
        ("start", x + distance, y - 3.0)
    } else if y < CENTER.y {
        ("middle", x, y - distance - 16.0)
    } else {
        ("middle", x, y + distance + 8.0)
    };
    let count = match node.waiting {
        Some(waiting) => format!("{} waiting", grouped(waiting)),
        None => "has not reported".to_owned(),
    };
    [
        text(Point::at(x, y), "", anchor, &escaped(&shortened(node.name))),
        text(Point::at(x, y + 16.0), "quiet", anchor, &count),
    ]
}

/// The squares on their way from one node to another, on the right side of the line between them.
fn in_flight_squares(
    nodes: &[Node<'_>],
    radius: f64,
    flight: &ShownFlight,
    for_each_square: u64,
) -> Vec<String> {
    let find = |name: &str| nodes.iter().find(|node| node.name == name);
    let (Some(from), Some(to)) = (find(&flight.from), find(&flight.to)) else {
        return Vec::new();
    };
    let (dx, dy) = (to.center.x - from.center.x, to.center.y - from.center.y);
    let (angle, length) = (dy.atan2(dx), dx.hypot(dy) - 2.0 * radius);
    let count = (flight.transactions.len() as u64).div_ceil(for_each_square);
    // Half of the way belongs to the squares that come from the other side.
    let step = (length / 2.0 / (count as f64 + 1.0)).min(SQUARE * 2.0);
    let start = from
        .center
        .towards(angle, radius)
        .towards(angle + PI / 2.0, SQUARE);
    let at = |number: u64| start.towards(angle, step * (number as f64 + 1.0));
    (0..count).map(|n| square(at(n), from.color)).collect()
}

/// An unknown node has an address instead of a name.
fn shortened(name: &str) -> String {
    match name.char_indices().nth(16) {
        Some((end, _)) => format!("{}…", name.get(..end).unwrap_or(name)),
        None => name.to_owned(),
    }
}

fn escaped(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    text.replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::picture::shown::ShownPart;
    use ledger::units::Height;

    fn picture(nodes: usize, waiting: u64) -> ShownPicture {
        let part = |n| ShownPart {
            node: format!("node{n}"),
            waiting,
            from_clients: 1,
        };
        ShownPicture {
            height: Height(1_200),
            root: None,
            complete: false,
            open_until: None,
            missing: vec!["<b>".into()],
            silent_followers: Vec::new(),
            waiting: vec!["id".into(); 3],
            parts: (0..nodes).map(part).collect(),
            in_flight: vec![ShownFlight {
                from: "node0".into(),
                to: "node1".into(),
                transactions: vec!["id".into(); 2],
            }],
            verified: true,
            transactions: std::collections::BTreeMap::new(),
        }
    }

    #[test]
    fn every_transaction_has_a_square_and_names_are_escaped() {
        let svg = draw(&picture(3, 5));
        assert_eq!(svg.matches("rx=\"1.5\"").count(), 3 * 5 + 2);
        assert!(svg.contains("&lt;b&gt;") && !svg.contains("<b>"), "{svg}");
        assert!(svg.contains("The whole system at block 1,200"));
        assert!(svg.contains("has not reported"));
    }

    #[test]
    fn all_labels_are_inside_the_card() {
        for nodes in 1..=12 {
            let svg = draw(&picture(nodes, 5));
            let labels = svg.split("<text").skip(4);
            for label in labels {
                let (_, rest) = label.split_once(" y=\"").unwrap();
                let y: f64 = rest.split('"').next().unwrap().parse().unwrap();
                assert!(
                    (115.0..HEIGHT - 24.0).contains(&y),
                    "{nodes} nodes: {label}"
                );
            }
        }
    }

    #[test]
    fn a_square_stands_for_several_transactions_if_there_are_many() {
        let svg = draw(&picture(2, 6_000));
        assert!(svg.contains("a square is 100 transactions"));
        assert_eq!(svg.matches("rx=\"1.5\"").count(), 2 * 60 + 1);
    }
}
