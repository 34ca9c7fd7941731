"""The state's entry about pictures of pending transactions (`docs/internals/pictures.md`)."""

from dataclasses import dataclass

from .codec import U64, Hash, encode, tagged_hash

PICTURE_TAG = 0x31
# Reports list the transactions of other validators by the first 16 bytes of their ids.
PREFIX_DIGITS = 32


@dataclass(frozen=True)
class NodeReport:
    node: Hash
    is_validator: bool
    pages: tuple[Hash, ...]
    """The ids of the transactions with the pages of the report."""
    is_complete: bool


@dataclass(frozen=True)
class Picture:
    height: U64
    reports: tuple[NodeReport, ...]


@dataclass(frozen=True)
class EarlierPicture:
    height: U64
    hash: Hash
    absent: tuple[Hash, ...]


@dataclass(frozen=True)
class PicturesEntry:
    newest: Picture
    earlier: tuple[EarlierPicture, ...]
    is_requested: bool

    def certifies(self, picture: Picture) -> bool:
        named = (picture.height, tagged_hash(PICTURE_TAG, encode(picture)).hex())
        return picture == self.newest or any((one.height, one.hash) == named for one in self.earlier)
