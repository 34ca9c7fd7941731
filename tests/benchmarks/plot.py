"""Draws line charts side by side as SVG, with a logarithmic x axis and a y axis that starts at 0."""

from collections.abc import Iterator, Mapping, Sequence
from html import escape
from math import log

Points = Sequence[tuple[float, float]]
# The points of each series, by its name.
Chart = Mapping[str, Points]

WIDTH, HEIGHT = 420, 300
LEFT, RIGHT, TOP, BOTTOM = 60, 395, 40, 220
TICKS_MAX = 5
# The colour and the dashes of each series. They differ without colour vision, too.
STYLES = (("#0072b2", "none"), ("#d55e00", "6 4"))


def tick_step(highest: float) -> int:
    """The smallest of 1, 2, 5, 10, 20 and so on that reaches `highest` in `TICKS_MAX` steps."""
    steps = (digit * 10**power for power in range(12) for digit in (1, 2, 5))
    return int(next(step for step in steps if step * TICKS_MAX >= highest))


def text(x: float, y: float, words: str, anchor: str = "middle") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{escape(words)}</text>'


def elements(title: str, x_title: str, chart: Chart) -> Iterator[str]:
    xs = sorted({x for points in chart.values() for x, _ in points})
    highest = max(y for points in chart.values() for _, y in points)
    step = tick_step(highest)
    ticks = range(0, int(highest) + step + 1, step)

    def across(x: float) -> float:
        return LEFT + (RIGHT - LEFT) * log(x / xs[0]) / (log(xs[-1] / xs[0]) or 1)

    def down(y: float) -> float:
        return BOTTOM - (BOTTOM - TOP) * y / ticks[-1]

    yield f'<g font-weight="bold">{text((LEFT + RIGHT) / 2, TOP - 18, title)}</g>'
    for tick in ticks:
        yield f'<path d="M{LEFT} {down(tick):.1f}H{RIGHT}" stroke="#ddd"/>'
        yield text(LEFT - 8, down(tick) + 4, f"{tick:,}", "end")
    yield from (text(across(x), BOTTOM + 18, f"{x:g}") for x in xs)
    yield text((LEFT + RIGHT) / 2, BOTTOM + 38, f"{x_title} (logarithmic)")
    for index, (name, points) in enumerate(chart.items()):
        colour, dashes = STYLES[index]
        stroke = f'fill="none" stroke="{colour}" stroke-width="2" stroke-dasharray="{dashes}"'
        corners = " ".join(f"{across(x):.1f},{down(y):.1f}" for x, y in points)
        yield f'<polyline points="{corners}" {stroke}/>'
        yield from (f'<circle cx="{across(x):.1f}" cy="{down(y):.1f}" r="3" fill="{colour}"/>' for x, y in points)
        legend = LEFT + 80 + 90 * index
        yield f'<path d="M{legend} {HEIGHT - 20}h26" {stroke}/>'
        yield text(legend + 32, HEIGHT - 16, name, "start")


def svg(x_title: str, charts: Mapping[str, Chart]) -> str:
    """Takes the charts by their titles. The background is white, so that a dark page can show it."""
    size = f'width="{WIDTH * len(charts)}" height="{HEIGHT}" viewBox="0 0 {WIDTH * len(charts)} {HEIGHT}"'
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="13">',
        '<rect width="100%" height="100%" fill="white"/>',
    ]
    for index, (title, chart) in enumerate(charts.items()):
        lines += [f'<g transform="translate({index * WIDTH})">', *elements(title, x_title, chart), "</g>"]
    return "\n".join([*lines, "</svg>", ""])
