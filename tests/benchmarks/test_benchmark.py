"""Tests the arithmetic of the benchmark tool, and runs some scenarios for a moment."""

import io
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from contextlib import nullcontext, redirect_stderr, redirect_stdout
from functools import partial
from pathlib import Path
from unittest.mock import Mock, patch
from xml.etree import ElementTree

import benchmark
import followers
import interfaces
import jobs
import links
import page
import plot
import release
import scale
import sizing
from cometbft import configured
from flame import folded, shares, shares_across
from harness.program import ROOT, binary
from meter import Counters, under_load
from results import compared, comparison_table, in_turns, number, sizes_table
from trial import FAILED, GAP, PICTURE, SECONDS, STALLED, SeenBlock, longest_gap, longest_lag


def tool(*words):
    return subprocess.run([sys.executable, benchmark.__file__, *words], capture_output=True, text=True)


def sample(second, blocks, transactions):
    return Counters(second, blocks, transactions, second / 2, {"replica": second / 4})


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
        expected = {release.RATE: [0.84], release.REPLICA_CPU: [1.16], release.BLOCK: [], release.CEILING: []}
        for figure, marked in expected.items():
            self.assertEqual([ratio for ratio in ratios if release.is_worse(figure, ratio)], marked)
        [row] = compared({"new": [{"rate": 1}], "old": [{"rate": 2}]})
        self.assertIn("| 0.5 **worse** |", comparison_table([row | {"is_worse": True}]))

    def test_the_page_gets_only_the_figures_of_this_binary(self):
        rows = compared({release.OURS: [{release.P50: 7}], "old": [{release.P50: 9}]})
        self.assertEqual(release.own_table({"latency": rows}).splitlines()[-1], "| `latency` | - | - | 7 | - | - | - |")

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
        self.assertEqual(used, Counters(2, 40, 80, 1, {"replica": 0.5}))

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

    def test_a_follower_lags_until_it_has_the_block_or_a_later_one(self):
        def blocks(*seen):
            return [SeenBlock(time, height, 0, 1, []) for height, time in seen]

        chain = blocks((1, 10), (2, 11), (3, 12))
        self.assertEqual(longest_lag(chain, blocks((1, 11), (2, 14), (3, 14)), 30), 3)
        self.assertEqual(longest_lag(chain, blocks((3, 15)), 30), 5)
        self.assertEqual(longest_lag(chain, blocks((1, 10)), 30), 19)
        self.assertEqual(longest_lag(chain, blocks((3, 9)), 30), 0)

    def test_a_bad_run_keeps_its_figures_and_is_named(self):
        good = {STALLED: 0, FAILED: 0, PICTURE: 1, SECONDS: 5}
        stalled = good | {STALLED: 1, PICTURE: 0, SECONDS: 45}
        runs = {"sites": {"new": [good, good], "old": [stalled, stalled | {PICTURE: 1}]}}
        new, old = links.table(runs, ["new", "old"]).splitlines()[2:]
        self.assertIn("| `sites` | new | ok | - | - | 5 |", new)
        self.assertIn("| `sites` | old | **stalled**, **no complete picture** in 1 of 2 | - | - | 45 |", old)
        self.assertEqual(links.verdict([{}, good]), "**did not start** in 1 of 2")
        self.assertEqual(links.verdict([good | {GAP: 3.1}]), "**gap over 3 s**")

    def test_rows_have_distinct_names(self):
        names = [*release.ROWS, *links.RELEASE_ROWS, *links.FURTHER_ROWS, *scale.ROWS, *interfaces.ROWS]
        self.assertEqual(len(names), len(set(names)))


class Followers(unittest.TestCase):
    SIMULATOR = """#!/bin/sh
        for n in $(echo "$2" | tr , ' '); do
          echo '{"followers": '$n', "transfers_per_second": 8, "validator_bytes_per_transfer": 7, "lag_ms_max": 900}'
        done"""

    def test_an_axis_ends_at_a_round_number(self):
        steps = [plot.tick_step(highest) for highest in (0, 270, 1000, 1180)]
        self.assertEqual(steps, [1, 100, 200, 500])

    def test_a_size_without_a_rate_has_no_point(self):
        runs = {0: [{release.RATE: rate} for rate in (1, 2, 9)], 8: [{}]}
        self.assertEqual(followers.points(runs, release.RATE), [(4, 2)])

    def test_the_page_gets_a_table_and_a_plot_of_both_series(self):
        with tempfile.TemporaryDirectory() as temporary:
            folder = Path(temporary)
            (folder / "plots").mkdir()
            (folder / "reference").mkdir()
            (copy := folder / "reference/benchmarks.md").write_text(page.PATH.read_text())
            (simulator := folder / "simulate").write_text(self.SIMULATOR)
            simulator.chmod(0o755)
            words = ["benchmark", "followers", "--program", str(binary()), "--sizes", "0,2", "--seconds", "1"]
            with (
                patch.object(page, "PATH", copy),
                patch.object(sys, "argv", [*words, "--write"]),
                patch.dict(os.environ, {followers.SIMULATOR: str(simulator)}),
                redirect_stdout(io.StringIO()),
            ):
                self.assertEqual(benchmark.main(), 0)
            written = page.section(copy.read_text(), "followers")[1]
            self.assertIn("| real | 2 | 6 |", written)
            self.assertIn("| simulated | 200 | 204 | - | 8 | 7 | 0.9 |", written)
            [link] = re.findall(r"!\[.*\]\((.*)\)", written)
            lines = ElementTree.parse(copy.parent / link).findall(".//{*}polyline")
            self.assertEqual([len(line.get("points").split()) for line in lines], [2, 7, 2, 7])


class Interfaces(unittest.TestCase):
    def test_a_wrong_or_empty_answer_has_no_figures(self):
        for answer, expected in [((49, 7), (50, 7)), ((50, 8), (50, 7)), ((0, 0), (0, 0))]:
            user = jobs.User(Mock(**{"measure.return_value": (answer, None)}), jobs.COMMAND_LINE, Path(), {})
            with self.assertRaisesRegex(AssertionError, "the answer is"):
                user.run([], list, expected)

    def test_every_job_gets_its_figures_onto_the_page(self):
        with tempfile.TemporaryDirectory() as folder:
            (copy := Path(folder, "benchmarks.md")).write_text(page.PATH.read_text())
            words = ["benchmark", "interfaces", "--program", str(binary()), "--sizes", "1000", "--write"]
            with (
                patch.object(page, "PATH", copy),
                patch.object(sys, "argv", words),
                patch.dict(os.environ, {interfaces.RUST_USER: str(binary(interfaces.RUST_USER, "rust-user"))}),
                redirect_stdout(io.StringIO()),
            ):
                self.assertEqual(benchmark.main(), 0)
            written = page.section(copy.read_text(), "interfaces")[1]
        rows = {label: cells for label, *cells in (line.strip("| ").split(" | ") for line in written.splitlines())}
        for name, job in jobs.JOBS.items():
            for interface in job.interfaces:
                self.assertNotIn("-", rows[f"`{name}`, 1,000, {interface}"])
        for interface in jobs.INTERFACES:
            items, _seconds, cpu, node_cpu, traffic, memory = rows[f"`space`, 1,000, {interface}"]
            self.assertEqual(items, "1,000")
            self.assertNotIn("0", (cpu, node_cpu, memory))
            self.assertGreater(float(traffic.replace(",", "")), jobs.VALUE_BYTES)

    def test_a_baseline_has_its_own_clients_and_dashes_for_what_they_lack(self):
        with tempfile.TemporaryDirectory() as folder:
            # This commit has the JavaScript client, no Rust driver, and a Python client without features.
            (clients := Path(folder, "node/clients")).mkdir(parents=True)
            (clients / "javascript").symlink_to(ROOT / "node/clients/javascript")
            (clients / "python").mkdir()
            (clients / "python/tintype.py").touch()
            programs = "--program", str(binary()), "--baseline", str(binary()), "--baseline-commit", "old"
            with (
                patch.object(interfaces, "source_of", return_value=nullcontext(Path(folder))),
                patch.object(sys, "argv", ["benchmark", "interfaces", *programs, "--sizes=1000", "--rows=history"]),
                patch.dict(os.environ, {interfaces.RUST_USER: str(binary(interfaces.RUST_USER, "rust-user"))}),
                redirect_stdout(io.StringIO()) as output,
            ):
                self.assertEqual(benchmark.main(), 0)
        items = dict(re.findall(r"`history`, 1,000, (.*?) \| (.*?) \|", output.getvalue()))
        both, ours = "50 / 50", "50 / -"
        self.assertEqual(items, {"command line": both, "Rust": ours, "Python": ours, "JavaScript": both})


class Page(unittest.TestCase):
    EMPTY = "".join(f"<!-- just benchmark {name} -->\n<!-- end -->\n" for name in ("page", "release", "idle"))
    OLD = "Measured on 2026-01-01 at commit `a`, on a machine."
    NEW = "Measured on 2026-02-01 at commit `b`, on a machine."

    def written(self, *tables):
        text = self.EMPTY
        for name, origin in tables:
            text = page.with_table(text, name, "| a | 1 |\n| b | 2 |", f"just benchmark {name}", origin)
        return text

    def test_one_command_writes_all_tables_except_the_separate_runs(self):
        shown = set(re.findall(r"<!-- just benchmark (.*) -->", page.PATH.read_text()))
        run = {name for name, one in benchmark.SCENARIOS.items() if one in benchmark.ON_PAGE}
        separate = {"scale", "interfaces", "followers", "cold", "cold-blocks", "streams", "build", "first-run"}
        self.assertEqual(shown, run | {page.HEAD, *links.TABLES, "release: hosts"} | separate)

    def test_one_commit_and_machine_are_named_once(self):
        tables = [("release", self.OLD), ("idle", self.OLD.replace("01-01", "01-02"))]
        for text in (self.written(*tables), self.written(*reversed(tables))):
            self.assertEqual(text.count("Measured"), 1)
            self.assertIn(self.OLD, page.section(text, page.HEAD)[1])

    def test_a_table_keeps_its_origin_when_the_head_changes(self):
        text = self.written(("release", self.OLD), ("idle", self.OLD), ("release", self.NEW))
        self.assertIn(self.NEW, page.section(text, page.HEAD)[1])
        self.assertIn(self.OLD, page.section(text, "idle")[1])

    def test_a_row_is_replaced_only_under_the_same_conditions(self):
        text, command = self.written(("release", self.OLD)), "just benchmark release"
        repeat = partial(page.with_rows, text, "release", "| b | 3 |")
        self.assertEqual(repeat(command, self.OLD), text.replace("| 2 |", "| 3 |"))
        for other in [(command, self.NEW), (f"{command} --seconds 1", self.OLD)]:
            with self.assertRaisesRegex(AssertionError, "another commit, machine or command"):
                repeat(*other)

    def test_the_machine_says_whether_it_has_sha_instructions(self):
        info = "processor : 0\nmodel name : X\nflags : fpu {}\n"
        self.assertEqual(page.machine(2 * info.format("sha_ni")), "2 x X, with SHA instructions")
        self.assertEqual(page.machine(info.format("avx512f")), "1 x X, with AVX-512, without SHA instructions")

    def test_a_host_has_twice_what_its_load_uses(self):
        rows = sizing.table(cpu_us=120, replica_us=20, sent_bytes=180, memory_mb=600).splitlines()[2:]
        needs = [row.strip("| ").split(" | ")[2:] for row in rows]
        self.assertEqual(needs, [["1", "3"], ["2", "20"], ["3", "29"], ["2", "2"], ["24.8", "248"]])


class Tool(unittest.TestCase):
    def test_bad_arguments_are_refused(self):
        for words, message in [
            (["idel"], "no scenario `idel`"),
            (["release", "--rows", "small,huge"], "no row `huge`"),
            (["links", "--rows", "import,small"], "`links` has no row `small`"),
            (["scale", "--rows", "delay"], "`scale` has no row `delay`"),
            (["release", "--rows", "idle-25"], "`release` has no row `idle-25`"),
            (["release", "--rows", "loss"], "`release` has no row `loss`"),
            (["scale", "--sizes", "0,4"], "only `followers` takes a size of 0"),
            (["--runs", "0"], "`0` is no positive number"),
            (["--baseline", "missing"], "missing is not an executable"),
            (["page"], "needs --cometbft"),
            (["page", "idle"], "takes no other scenario"),
            (["idle", "--write", "--baseline-commit", "main"], "takes no baseline"),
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

    def test_scale_measures_small_networks(self):
        rows = ["validators-50", "followers-36", "fsync-10ms"]
        small = "--sizes", "5", "--seconds", "1"
        done = tool("scale", "--rows", ",".join(rows), "--program", binary(), *small, "--json")
        self.assertEqual(done.returncode, 0, done.stderr)
        found = {row["measure"]: row["medians"][release.OURS] for row in json.loads(done.stdout)["rows"]}
        self.assertEqual([found[f"`{row}`: {FAILED}"] for row in rows], [0, 0, 0], done.stderr)
        self.assertEqual(found["`validators-50`: nodes that pass `verify roots`"], 5)
        self.assertGreater(found["`followers-36`: traffic a block and node, kB"], 0)
        self.assertGreater(found["`fsync-10ms`: p50, ms"], 10)

    def test_scale_reports_a_binary_that_fails(self):
        done = tool("scale", "--rows", "validators-100", "--sizes", "1", "--program", binary(), "--baseline", "false")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("| `validators-100`, this binary | ok | 1 |", done.stdout)
        self.assertIn("| `validators-100`, the baseline | **failed** in 1 of 1 | 1 | - |", done.stdout)
