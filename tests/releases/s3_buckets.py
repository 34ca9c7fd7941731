"""Exports to a bucket, and the buckets of earlier releases. These need the program with `s3`."""

import unittest

from harness import bucket
from harness.program import binary, sandbox
from test_data import Recorded, aged, for_each_release


class NextDay(Recorded):
    @for_each_release
    def test_bucket(self, program, expected):
        program.binary = binary("TINTYPE_S3", "../installed/bin/tintype")
        bucket.serve(program)
        self.assert_restores(bucket.URL)
        program.start_node("testnet/node0")
        exported = program(f"snapshot export {expected['snapshot']['height']} {bucket.URL} --node node0")
        self.assertEqual(exported["chunks_uploaded"], 0)


class NextYear(NextDay):
    DAYS = 366

    def choose(self, found):
        return [aged(found)]


class Exports(unittest.TestCase):
    def test_a_bucket_gives_its_newest_snapshot_and_keeps_to_one_chain(self):
        with sandbox(binary("TINTYPE_S3", "../installed/bin/tintype")) as program:
            bucket.serve(program)
            for name in ("testnet", "other"):
                program.start_testnet(f"--validators 1 --snapshot-interval 10 --dir {name}")
            heights = [program("snapshot take")["height"] for _ in range(2)]
            for height in heights:
                program(f"snapshot export {height} {bucket.URL}")
            found = [program(f"snapshot verify {bucket.URL}{end}")["height"] for end in (f"@{heights[0]}", "")]
            self.assertEqual(found, heights)
            program("snapshot take --dir other")
            refused = program(f"snapshot export latest {bucket.URL} --dir other", 1)
            self.assertEqual(refused["error"]["code"], "other_chain")
