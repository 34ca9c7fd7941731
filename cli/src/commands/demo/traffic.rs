//! `tintype demo traffic`: a small city in which each traffic light is a device with its own key.
//!
//! A crossing has two lights, and only one may be green. A light that has read that the other one is red claims green in one transaction: it
//! writes its own record, and writes the record of the other light again as it was. The transaction names the versions of both records. So if
//! both lights claim at once, one of them fails. A claim ends at a height, in case the light never gives it back.
//!
//! The lamp itself turns red by the device's own clock, long before that height, also if the device has lost its node. This relies on one
//! assumption: the chain makes at most [`BLOCKS_PER_SECOND_MAX`] blocks.

use super::{
    participant::{Participant, put, read},
    stage::{Demo, Moment, Records},
};
use client::{Client, Result, api, paths};
use console::style;
use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// The city has this many streets in each direction.
const STREETS: usize = 3;
const LIGHTS: usize = 2 * STREETS * STREETS;
/// How long a lamp is green.
const GREEN: Duration = Duration::from_millis(700);
/// After this many blocks, the other light may be green.
const CLAIM_BLOCKS: u64 = 600;
/// More than any network of several nodes makes. Four validators on one machine make less than a hundred.
const BLOCKS_PER_SECOND_MAX: u64 = 300;
/// How long a light waits before it looks again.
const PAUSE: Duration = Duration::from_millis(200);
const RED: &str = "red";
const GREEN_UNTIL: &str = "green until ";

#[derive(Default)]
struct Lamps {
    is_green: [bool; LIGHTS],
    turns: u64,
    /// The crossing at which both lamps were green, if that ever happened.
    conflict: Option<String>,
}

#[derive(Default)]
pub struct Traffic {
    lamps: Mutex<Lamps>,
}

/// The name of a light's record, such as `B2 north-south`.
fn light(number: usize) -> String {
    let crossing = number / 2;
    let column = ["A", "B", "C"][crossing % STREETS];
    let direction = ["north-south", "east-west"][number % 2];
    format!("{column}{} {direction}", crossing / STREETS + 1)
}

/// The light of the same crossing for the other direction.
const fn other(number: usize) -> usize {
    number ^ 1
}

/// The last height at which the light may be green. 0 if it is red.
fn green_until(text: &str) -> u64 {
    let height = text.strip_prefix(GREEN_UNTIL);
    height.and_then(|height| height.parse().ok()).unwrap_or(0)
}

impl Traffic {
    fn lamps(&self) -> MutexGuard<'_, Lamps> {
        self.lamps.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Switches the real lamp, and notices if both lamps of the crossing are green.
    fn switch(&self, number: usize, is_green: bool) {
        let mut lamps = self.lamps();
        lamps.is_green[number] = is_green;
        if is_green {
            lamps.turns += 1;
            if lamps.is_green[other(number)] {
                lamps.conflict = Some(light(number));
            }
        }
    }
}

impl Demo for Traffic {
    fn name(&self) -> &'static str {
        "traffic"
    }

    fn guarantee(&self) -> &'static str {
        "no two lights of one crossing are green at once"
    }

    fn participants(&self) -> Vec<String> {
        (0..LIGHTS).map(light).collect()
    }

    fn records(&self) -> Records {
        let red = |number| (light(number), RED.to_owned());
        (0..LIGHTS).map(red).collect()
    }

    fn step(&self, device: &Participant, node: &Client) -> Result {
        let begun = Instant::now();
        let height = node.get::<api::Status>(paths::STATUS)?.height.0;
        let (own_key, other_key) = (light(device.index), light(other(device.index)));
        let (own, conflicting) = (read(node, &own_key)?, read(node, &other_key)?);
        if green_until(&conflicting.text) >= height {
            std::thread::sleep(PAUSE);
            return Ok(());
        }
        let green = format!("{GREEN_UNTIL}{}", height + CLAIM_BLOCKS);
        let claim = [
            put(&own_key, green, Some(own.version)),
            put(&other_key, conflicting.text, Some(conflicting.version)),
        ];
        device.send(node, &claim)?;

        // The claim counts from the height that was read before, so the time does, too.
        let claimed = Duration::from_millis(1000 * CLAIM_BLOCKS / BLOCKS_PER_SECOND_MAX);
        let left = claimed.saturating_sub(begun.elapsed());
        if left >= GREEN {
            self.switch(device.index, true);
            std::thread::sleep(GREEN);
            self.switch(device.index, false);
        }
        let own = read(node, &own_key)?;
        if green_until(&own.text) > 0 {
            device.send(node, &[put(&own_key, RED, Some(own.version))])?;
        }
        std::thread::sleep(PAUSE);
        Ok(())
    }

    fn check(&self, moment: &Moment) -> std::result::Result<(), String> {
        let is_green = |number| {
            let text = moment.records.get(&light(number));
            text.is_some_and(|text| green_until(text) >= moment.height.0)
        };
        let conflict = (0..LIGHTS).find(|number| is_green(*number) && is_green(other(*number)));
        let conflict = conflict
            .map(light)
            .or_else(|| self.lamps().conflict.clone());
        match conflict {
            Some(light) => Err(format!("both lights are green at {light}")),
            None => Ok(()),
        }
    }

    /// A map of the city. Green directions have double lines.
    fn draw(&self, _: &Records) -> String {
        let is_green = self.lamps().is_green;
        let mut map = String::new();
        for row in 0..STREETS {
            let lamp =
                |column: usize, direction| is_green[2 * (row * STREETS + column) + direction];
            let vertical = |column| match lamp(column, 0) {
                true => style("      ║      ").green().to_string(),
                false => style("      │      ").red().to_string(),
            };
            let horizontal = |column| match lamp(column, 1) {
                true => style("══════╬══════").green().to_string(),
                false => style("──────┼──────").red().to_string(),
            };
            let line = |cell: &dyn Fn(usize) -> String| (0..STREETS).map(cell).collect::<String>();
            let (above, middle) = (line(&vertical), line(&horizontal));
            map += &format!("{above}\n{middle}\n{above}\n");
        }
        map
    }

    fn figures(&self, _: &[Moment]) -> Vec<(&'static str, String)> {
        vec![("green phases", self.lamps().turns.to_string())]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicting_lights_are_noticed() {
        let traffic = Traffic::default();
        let mut moment = Moment::of(100, traffic.records());
        moment.records.insert(light(4), "green until 150".into());
        moment.records.insert(light(5), "green until 99".into());
        assert_eq!(traffic.check(&moment), Ok(()), "one claim is over");
        moment.records.insert(light(5), "green until 100".into());
        assert!(traffic.check(&moment).unwrap_err().contains("C1"));
    }

    #[test]
    fn conflicting_lamps_are_noticed() {
        let traffic = Traffic::default();
        let moment = Moment::of(1, traffic.records());
        traffic.switch(0, true);
        traffic.switch(2, true);
        assert_eq!(traffic.check(&moment), Ok(()));
        traffic.switch(1, true);
        assert!(traffic.check(&moment).is_err());
    }
}
