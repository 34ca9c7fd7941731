"""What a follower and a client do with nodes that have other blocks than the last one seen."""

import json
import math
import unittest
from dataclasses import replace
from unittest import mock

from tests.test_events import block_event
from tintype import Client, Error, RefusedError, events, floor, marks
from tintype.event_proofs import EventReader
from tintype.marks import BlockMark
from tintype.node import Node

CHAIN, OTHER = "cc" * 32, "dd" * 32


def head(height, **changes):
    """The block of `block_event`, which has the time 1."""
    return replace(BlockMark(CHAIN, height, f"{height:064x}", 1), **changes)


class ScriptedNode(Node):
    """Has the next of its heads at each request for its status, and stays at the last one. Each
    stream ends after one event."""

    def __init__(self, *heads, event=lambda height: f"data: {json.dumps(block_event(height))}"):
        super().__init__("http://unused")
        self.heads, self.event = list(heads), event

    def get(self, path, seconds=0):
        if path != "/v1/status":
            raise RefusedError("pruned", "the block is gone")
        return vars(self.heads.pop(0) if len(self.heads) > 1 else self.heads[0])

    def lines(self, path, seconds):
        return iter([self.event(int(path.partition("from=")[2].partition("&")[0])), ""])


@mock.patch.multiple(events, RECONNECT_PAUSE_SECONDS=0)
class FollowersTest(unittest.TestCase):
    def next_after_10(self, *nodes):
        reader = EventReader(Client("http://unused"))
        return next(events.Follower(nodes, events.Start(11, head(10)), reader, lambda event: [event]).blocks())[0]

    def test_each_proof_that_the_chain_went_back(self):
        for heads in (
            [head(20, chain_id=OTHER)],
            [head(10, block_hash=OTHER)],
            [head(5, block_time=2)],
            [head(5), head(8), head(10, block_hash=OTHER)],
            [head(10), head(5, block_time=2)],
        ):
            with self.subTest(heads=heads), self.assertRaises(Error) as raised:
                self.next_after_10(ScriptedNode(*heads))
            details = raised.exception.details
            found = raised.exception.code, details["seen_height"], details["height"]
            self.assertEqual(found, ("chain_went_back", 10, heads[-1].height))

    def test_a_chain_that_has_grown_past_the_last_block_again(self):
        header = mock.Mock(chain=CHAIN, height=10, hash=OTHER, time=2)
        with mock.patch.object(marks, "read_light_block", return_value=mock.Mock(header=header)):
            self.assertRaisesRegex(Error, "chain_went_back", self.next_after_10, ScriptedNode(head(20)))
            # The blocks before a restore have the id of another chain.
            header.chain, header.hash = OTHER, head(10).block_hash
            self.assertEqual(self.next_after_10(ScriptedNode(head(20))).height, 11)

    def test_a_node_that_is_behind_is_waited_for_or_replaced(self):
        joining = head(0, block_hash=None, block_time=None)
        self.assertEqual(self.next_after_10(ScriptedNode(joining, head(5), head(10))).height, 11)
        self.assertEqual(self.next_after_10(ScriptedNode(head(5)), ScriptedNode(head(11))).height, 11)
        with mock.patch.object(events, "RECONNECT_SECONDS", -1):
            self.assertRaisesRegex(Error, r"\(behind\)", self.next_after_10, ScriptedNode(head(5)))

    def test_a_block_that_a_filter_skipped_counts_as_seen(self):
        quiet = f"data: {json.dumps(block_event(100) | {'transaction_ids': [], 'details': []})}"
        client = Client("http://unused")
        client.nodes = [ScriptedNode(*[head(100)] * 2, head(50, block_time=2), event=lambda _: quiet)]
        stream = client.events(start=11, space="silent")
        self.assertEqual(next(stream).position, f"100:{100:064x}:1")
        self.assertRaisesRegex(Error, "was at height 100.*chain_went_back", next, stream)

    def test_a_stream_with_only_a_height_stops_at_a_restore(self):
        alarm = {"event": "alarm", "alarm": "blocks_undone", "subject": "8", "message": "blocks were replaced"}
        client = Client("http://unused")
        client.nodes = [ScriptedNode(head(20), event=lambda _: f"data: {json.dumps(alarm)}")]
        self.assertRaisesRegex(Error, r"replaced \(chain_went_back\).*`start=8`", next, client.events(start=11))

    def test_a_stream_does_not_begin_now_at_an_old_block(self):
        client = Client("http://unused")
        client.nodes = [ScriptedNode(head(20))]
        with mock.patch.object(floor, "CATCH_UP_SECONDS", 0):
            self.assertRaisesRegex(Error, r"\(behind\)", client.events)

    def test_a_client_forgets_the_height_of_another_chain(self):
        client = Client("http://unused", max_age=math.inf)
        client.nodes = [ScriptedNode(head(3, chain_id=OTHER))]
        client._floor.rise(10, head(10))
        with mock.patch.object(floor, "CATCH_UP_SECONDS", 0):
            self.assertEqual(next(client.events()).height, 4)
