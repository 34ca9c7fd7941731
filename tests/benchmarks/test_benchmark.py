"""Tests the arithmetic of the benchmark tool, and runs one scenario for a moment."""

import io
import json
import subprocess
import sys
import tempfile
import unittest
from contextlib import redirect_stderr, redirect_stdout
from functools import partial
from pathlib import Path
from unittest.mock import Mock, patch

import benchmark
import links
import release
from builds import by_group
from cometbft import configured
from flame import folded, shares, shares_across
from harness.program import binary
from meter import Counters, under_load
from results import Result, compared, comparison_table, in_turns, machine, number, sizes_table, with_section
from trial import FAILED, GAP, PICTURE, SECONDS, STALLED, SeenBlock, longest_gap


def tool(*words):
    return subprocess.run([sys.executable, benchmark.__file__, *words], capture_output=True, text=True)


def sample(second, blocks, transactions):
    return Counters(second, blocks, transactions, second / 2, 1000 * blocks, blocks, {"replica": second / 4})


class Comparisons(unittest.TestCase):
    def test_sides_take_turns_in_changing_order(self):
        order = []

        def measure(side):
            order.append(side)
            return {"position": len(order)}

        with redirect_stderr(io.StringIO()):
            runs = in_turns({side: partial(measure, side) for side in "ab"}, 3)
        self.assertEqual("".join(order), "abbaab")
        self.assertEqual([run["position"] for run in runs["b"]], [2, 3, 6])

    def test_a_table_has_medians_spreads_and_ratios(self):
        runs = {
            "new": [{"rate": rate, "KB": 16, "own": 1} for rate in (3000, 1000, 2000)],
            "old": [{"rate": rate, "KB": 80} for rate in (1000, 1000, 1250)],
        }
        self.assertEqual(
            comparison_table(compared(runs)).splitlines(),
            [
                "| measure | new | old | ratio |",
                "|---|---|---|---|",
                "| rate | 2,000 (1,000 to 3,000) | 1,000 (1,000 to 1,250) | 2 (1 to 3) |",
                "| KB | 16 | 80 | 0.2 |",
                "| own | 1 | - | - |",
            ],
        )

    def test_a_table_of_one_side_has_no_ratio(self):
        table = comparison_table(compared({"new": [{"KB": 16}]}))
        self.assertEqual(table, "| measure | new |\n|---|---|\n| KB | 16 |")

    def test_a_figure_is_marked_if_it_is_over_15_percent_worse(self):
        ratios = (None, 0.84, 0.86, 1.14, 1.16)
        for figure, marked in [(release.RATE, [0.84]), (release.P50, [1.16]), (release.BLOCK, [])]:
            self.assertEqual([ratio for ratio in ratios if release.is_worse(figure, ratio)], marked)
        [row] = compared({"new": [{"rate": 1}], "old": [{"rate": 2}]})
        self.assertIn("| 0.5 **worse** |", comparison_table([row | {"is_worse": True}]))

    def test_the_page_gets_only_the_figures_of_this_program(self):
        rows = compared({release.OURS: [{release.P50: 7}], "old": [{release.P50: 9}]})
        self.assertEqual(release.own_table({"latency": rows}).splitlines()[-1], "| `latency` | - | 7 | - | - | - | - |")

    def test_there_is_no_ratio_to_zero(self):
        [row] = compared({"new": [{"pause": 1}], "old": [{"pause": 0}]})
        self.assertIsNone(row["ratio"])

    def test_numbers_have_three_digits(self):
        numbers = [number(value) for value in (0, 0.012345, 99.96, 12_345.6, 1e7)]
        self.assertEqual(numbers, ["0", "0.0123", "100", "12,300", "10,000,000"])

    def test_a_size_may_lack_a_figure(self):
        table = sizes_table([{"entries": 1000, "s": 1, "series": 2}, {"entries": 2000, "s": 3}])
        self.assertEqual(table, "| entries | 1,000 | 2,000 |\n|---|---|---|\n| s | 1 | 3 |\n| series | 2 | - |")


class Measuring(unittest.TestCase):
    def test_only_the_load_counts(self):
        # Eight transactions fund the accounts, and blocks go on after the load.
        totals = [(1, 0), (2, 4), (3, 8), (4, 8), (10, 18), (30, 58), (50, 98), (56, 108), (57, 108)]
        used = under_load([sample(second, *total) for second, total in enumerate(totals)], committed=100)
        self.assertEqual(used, Counters(2, 40, 80, 1, 40_000, 40, {"replica": 0.5}))

    def test_a_load_between_two_samples_is_an_error(self):
        with self.assertRaisesRegex(AssertionError, "raise --seconds"):
            under_load([sample(0, 1, 0), sample(1, 2, 50), sample(2, 3, 100)], committed=100)

    def test_a_stack_counts_for_the_first_part_that_matches(self):
        verifying = "votes \n\t 1f curve25519::mul\n\t 2f node::runtime::check\n\n"
        stacks = folded(3 * verifying + "disk \n\t 3f [unknown]\n\n")
        self.assertEqual(stacks, {"votes;node::runtime::check;curve25519::mul": 3, "disk;[unknown]": 1})
        found = {part: share for part, share in shares(stacks).items() if share}
        self.assertEqual(found, {"checking signatures": 0.75, "the rest": 0.25})

    def test_time_in_the_kernel_counts_for_its_part_and_for_the_kernel(self):
        stacks = folded("net \n\t 1f do_syscall_64\n\t 2f yamux::write\n\nnet \n\t 2f yamux::write\n\n")
        self.assertEqual(shares(stacks)["gossip and other networking"], 1)
        self.assertEqual(list(shares_across(stacks).values()), [0, 0.5])

    def test_the_groups_of_a_build_add_up_to_its_time(self):
        times = {"tintype": "0m0.00s 0m0.00s\n1m2.50s 0m0.50s\n", "tintype-p2p": "0m4s 0m1s\n", "watch": "0m2s"}
        found = {group: seconds for group, seconds in by_group(times, 100).items() if seconds}
        self.assertEqual(list(found.values()), [63, 5, 2, 30])
        self.assertEqual(list(found)[:3], ["the command line", "Tintype's other crates", "all other dependencies"])

    def test_a_setting_of_cometbft_changes_only_in_its_section(self):
        text = 'size = 1\n[rpc]\n# [a] size = 0\nsize = 2\n[p2p]\nsize = 3\nladdr = ""\n'
        self.assertEqual(configured(text, {"rpc.size": "5s"}), text.replace("2\n", '"5s"\n'))
        self.assertEqual(configured(text, {"size": False}), text.replace("1", "false"))
        with self.assertRaisesRegex(AssertionError, "lacks the setting `rpc.laddr`"):
            configured(text, {"rpc.laddr": "x"})


class LimitedLinks(unittest.TestCase):
    def test_a_gap_ends_only_with_a_block_that_has_transactions(self):
        seen = [(0, 5), (11, 5), (13, 0), (15, 5), (40, 5)]
        blocks = [SeenBlock(time, height, 0, count, []) for height, (time, count) in enumerate(seen)]
        self.assertEqual(longest_gap(blocks, 10, 16), 4)
        self.assertEqual(longest_gap(blocks, 5, 16), 6)
        self.assertEqual(longest_gap(blocks, 10, 30), 15)
        self.assertEqual(longest_gap([], 10, 30), 20)

    def test_a_bad_run_keeps_its_figures_and_is_named(self):
        good = {STALLED: 0, FAILED: 0, PICTURE: 1, SECONDS: 5}
        stalled = good | {STALLED: 1, PICTURE: 0, SECONDS: 45}
        runs = {"sites": {"new": [good, good], "old": [stalled, stalled | {PICTURE: 1}]}}
        new, old = links.table(runs, ["new", "old"]).splitlines()[2:]
        self.assertIn("| `sites` | new | ok | - | 5 |", new)
        self.assertIn("| `sites` | old | **stalled**, **no complete picture** in 1 of 2 | - | 45 |", old)
        self.assertEqual(links.verdict([{}, good]), "**did not start** in 1 of 2")
        self.assertEqual(links.verdict([good | {GAP: 3.1}]), "**gap over 3 s**")

    def test_rows_of_the_release_have_distinct_names(self):
        self.assertFalse(release.ROWS.keys() & links.ROWS.keys())


class Tool(unittest.TestCase):
    def test_each_scenario_replaces_only_its_own_section_of_the_page(self):
        page = benchmark.PAGE.read_text()
        shown = [name for name in benchmark.SCENARIOS if f"<!-- just benchmark {name} -->" in page]
        for name in shown:
            page = with_section(page, name, f"old {name}")
        self.assertEqual(with_section(page, "idle", r"new \1"), page.replace("old idle", r"new \1"))
        self.assertEqual(page.count("<!-- end -->"), len(shown))

    def test_a_written_table_names_its_machine_unless_the_page_does(self):
        scenarios = {"idle": lambda _: Result([], "table", "")}
        with tempfile.TemporaryDirectory() as folder, redirect_stdout(io.StringIO()):
            page = Path(folder, "page.md")
            for head in (machine(), "another machine"):
                page.write_text(f"{head}\n## Idle\n<!-- just benchmark idle -->\n<!-- end -->")
                with patch.multiple(benchmark, PAGE=page, SCENARIOS=scenarios):
                    benchmark.run("idle", Mock(writes=True, sizes=None), as_json=False)
                self.assertIn("table\n\n`just benchmark idle`", page.read_text())
                self.assertEqual(page.read_text().count(machine()), 1)

    def test_bad_arguments_are_refused(self):
        for words, message in [
            (["idel"], "no scenario `idel`"),
            (["release", "--rows", "small,huge"], "no row `huge`"),
            (["links", "--rows", "import,small"], "`links` has no row `small`"),
            (["--runs", "0"], "`0` is no positive number"),
            (["--baseline", "missing"], "missing is no program"),
            (["--write", "--baseline-commit", "main"], "takes no baseline"),
        ]:
            done = tool(*words)
            self.assertEqual((done.returncode, done.stdout), (2, ""))
            self.assertIn(message, done.stderr)

    def test_a_scenario_gives_its_figures_although_another_fails(self):
        programs = "--program", binary(), "--baseline", binary()
        done = tool("cometbft", "idle", *programs, "--runs", "1", "--seconds", "1", "--json")
        self.assertEqual((done.returncode, done.stderr.splitlines()[-1]), (1, "error: no result for cometbft"))
        cpu, _blocks = json.loads(done.stdout)["rows"]
        [[ours], [theirs]] = cpu["runs"].values()
        self.assertGreater(ours, 0)
        self.assertEqual(cpu["ratio"], ours / theirs)
