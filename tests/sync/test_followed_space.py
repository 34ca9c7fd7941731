"""A node that follows a space keeps the chunks that it is fetching."""

import os
import signal
import unittest

from harness.program import binary, eventually, sandbox, suspend

BATCHES, RECORDS, VALUE_BYTES = 8, 4, 60_000


class FollowedSpace(unittest.TestCase):
    def test_the_removal_of_unneeded_chunks_spares_a_fetch(self):
        with sandbox(binary()) as program:
            program.start_testnet("--validators 1 --snapshot-interval 10000")
            program("tx parameter chunk_bytes_max 81920")
            program("tx space create notes")
            program("snapshot take")
            program("testnet add --space notes")
            program("testnet stop node1")
            follower = program.start_node("testnet/node1")
            for batch in range(BATCHES):
                values = {f"{batch}-{index}": os.urandom(VALUE_BYTES // 2).hex() for index in range(RECORDS)}
                puts = [{"kind": "put", "space": "notes", "key": key, "value": value} for key, value in values.items()]
                program.write("batch.json", puts)
                program("tx batch batch.json --node node0")
            chunks = program.folder / "testnet/node1/snapshots/chunks"
            before = set(os.listdir(chunks))
            # The slow link keeps the fetch from ending before the node is suspended.
            program("testnet link node0 --rate 2mbit")
            program.spawn("snapshot take --node node0")
            eventually("a chunk has come", lambda: any("." not in name for name in set(os.listdir(chunks)) - before))
            # The removal is due every second, and an idle chain makes a block in each.
            suspend(follower)
            try:
                program.reach("testnet/node0", program.status("testnet/node0")["height"] + 2)
            finally:
                follower.send_signal(signal.SIGCONT)
            program("testnet heal")
            height = program.status("testnet/node0")["snapshot"]["height"]
            eventually("it has it", lambda: follower.poll() or program.status("testnet/node1")["height"] >= height)
            self.assertIsNone(follower.poll())
            self.assertEqual(len(program("query space notes --all --node node1")["records"]), BATCHES * RECORDS)
