"""Tells a node that is behind from a chain that went back, as after `tintype testnet load`."""

from dataclasses import dataclass, replace

from .blocks import Header, LightBlock
from .codec import U64, Hash
from .errors import Error, UnreachableError
from .node import Node, api_path
from .proof_checker import read_unproven


@dataclass(frozen=True)
class BlockMark:
    """A block that a client has seen. The names are those of a node's status."""

    chain_id: Hash
    height: U64
    block_hash: Hash | None
    block_time: U64 | None

    @classmethod
    def of(cls, header: Header) -> BlockMark:
        return cls(header.chain, header.height, header.hash, header.time)

    def is_undone_by(self, other: BlockMark) -> bool:
        """Whether a chain that has the other block cannot have this one."""
        if other.chain_id != self.chain_id:
            return True
        if other.height == self.height:
            return None not in (self.block_hash, other.block_hash) and other.block_hash != self.block_hash
        if self.block_time is None or other.block_time is None:
            return False
        # Times grow with heights, so a node that is only behind has earlier times.
        return other.height < self.height and other.block_time > self.block_time


class BehindError(UnreachableError):
    """A node has not reached a height yet."""

    @classmethod
    def at(cls, node: Node, height: int, needed: int) -> BehindError:
        message = f"{node.url} is behind: it is at height {height}, and height {needed} is needed"
        return cls("behind", message, "try again, or ask another node", {"height": height, "min_height": needed})


def read_head(node: Node) -> BlockMark:
    """The node's newest block."""
    return read_unproven(BlockMark, node.get(api_path("status")))


def read_light_block(node: Node, height: int) -> LightBlock:
    return read_unproven(LightBlock, node.get(api_path("light", height)))


def read_mark(node: Node, head: BlockMark, height: int) -> BlockMark:
    """The node's block of a height, or its head if that is lower. Of a block that the node does
    not keep, only the chain and the height are known."""
    if head.height <= height:
        return head
    try:
        if height > 0:
            # On a restored chain, the header may be one of its predecessor.
            return replace(BlockMark.of(read_light_block(node, height).header), chain_id=head.chain_id)
    except Error as error:
        if error.code not in ("pruned", "not_found", "not_followed"):
            raise
    return BlockMark(head.chain_id, height, None, None)


def is_continued(node: Node, last: BlockMark) -> bool:
    """Whether the node has a block that follows this one. A restored chain answers only when it has begun."""
    try:
        return read_light_block(node, last.height + 1).header.parent == last.block_hash
    except Error as error:
        if error.code not in ("pruned", "not_found", "not_followed", "future_height"):
            raise
    return False


def head_from(node: Node, floor: int) -> BlockMark:
    """The node's newest block. Raises `BehindError` if it is below `floor`."""
    head = read_head(node)
    if head.height < floor:
        raise BehindError.at(node, head.height, floor)
    return head


def check_reached(node: Node, floor: int) -> None:
    """Comes before a request whose answer may be `pending` or `not_found`, which have no height."""
    if floor > 0:
        head_from(node, floor)
