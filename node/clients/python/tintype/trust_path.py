"""The headers that lead from a genesis to a saved answer (`docs/internals/formats.md`, "Saved proof").

A path records the steps that the light client took with a node. Offline, the light client takes the
same steps again, so the path need not be trusted.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NoReturn

from .blocks import MIGRATED_PROTOCOL, Header, LightBlock, Validator, check_certificate, validators_hash
from .codec import Hash, from_json
from .genesis import Genesis, Predecessor
from .light import Checkpoint, Past, TrustedHeader, Unproven, check_protocol, follow
from .proof_checker import CertifiedHeader
from .saved_fields import Fields, as_json

Trust = Genesis | Checkpoint


@dataclass(frozen=True)
class TrustPath:
    chain_id: Hash
    light_blocks: tuple[LightBlock, ...]
    """The steps in the order of verification. They lead backwards to a header from before a restore."""
    validators: tuple[Validator, ...]
    """The validators of the answer's own header."""


class Malformed(Exception):
    """A field of a saved answer is missing, or has another type."""


def read_field(kind: Any, document: object) -> Any:
    try:
        return from_json(kind, document)
    except ValueError as error:
        raise Malformed(str(error)) from None


def _restore_after(genesis: Genesis, height: int) -> Predecessor | None:
    return genesis.continues if genesis.continues and height <= genesis.continues.height else None


def record_path(
    genesis: Genesis,
    answer: Fields,
    fetch: Callable[[int], LightBlock],
    fetch_or_later: Callable[[int], LightBlock | None],
) -> Fields:
    """The path to the header of an answer, as JSON."""
    certified = from_json(CertifiedHeader, answer)
    header, fetched = certified.header, dict[int, LightBlock]()

    def keep(block: LightBlock) -> LightBlock:
        fetched[block.header.height] = block
        return block

    def keep_later(height: int) -> LightBlock | None:
        block = fetch_or_later(height)
        return block and keep(block)

    if continues := _restore_after(genesis, header.height):
        Past(continues, lambda height: keep(fetch(height))).verify(header)
        validators = fetched[header.height].validators
    else:
        is_known = header.validators == validators_hash(genesis.validators)
        validators = genesis.validators if is_known else fetch(header.height).validators
        target = LightBlock(header, certified.certificate, validators)
        follow(TrustedHeader.from_genesis(genesis), target, lambda height: keep(fetch(height)), keep_later)
    heights = sorted(fetched.keys() - {header.height}, reverse=continues is not None)
    path: Fields = as_json(TrustPath(genesis.chain_id, tuple(fetched[height] for height in heights), validators))
    return path


def verify_saved_header(trust: Trust, answer: Fields, saved_path: Any) -> tuple[Header, Fields]:
    """Returns the verified header, and the verified fields `header`, `certificate` and `trust_path`."""
    if (version := answer["header"]["protocol_version"]) != MIGRATED_PROTOCOL:
        check_protocol(version)
    certified: CertifiedHeader = read_field(CertifiedHeader, answer)
    header = certified.header
    if isinstance(trust, Checkpoint):
        if header.height != trust.height:
            raise Unproven(
                f"it needs the block of height {header.height}, and only that of height {trust.height} is trusted"
            )
        if header.hash != trust.hash:
            raise ValueError("its block is not the trusted one")
        return header, {"header": as_json(header), "certificate": None, "trust_path": None}
    path: TrustPath | None = read_field(TrustPath, saved_path) if saved_path is not None else None
    if path and path.chain_id != trust.chain_id:
        path = None
    continues = _restore_after(trust, header.height)
    if path is None and (continues or header.validators != validators_hash(trust.validators)):
        why = f"the validators of height {header.height} are not those of the genesis"
        raise Unproven(f"{why}, and it has no `trust_path` that leads to them")
    steps = (
        *(path.light_blocks if path else ()),
        LightBlock(header, certified.certificate, (path or trust).validators),
    )
    if continues:
        _verify_backwards(continues, steps)
    else:
        trusted = TrustedHeader.from_genesis(trust)
        for step in steps:
            trusted = follow(trusted, step, _missing)
    return header, {**as_json(certified), "trust_path": as_json(path)}


def _missing(height: int) -> NoReturn:
    raise Unproven(f"the header of height {height} is needed to verify it, but is missing from `trust_path`")


def _verify_backwards(continues: Predecessor, steps: tuple[LightBlock, ...]) -> None:
    heights = [step.header.height for step in steps]
    # A path that turns round could lead into the blocks that the restore has undone.
    if heights != sorted(set(heights), reverse=True):
        raise ValueError("its `trust_path` turns round")
    known: dict[int, LightBlock] = {}
    past = Past(continues, lambda height: known.get(height) or _missing(height))
    if heights[0] != continues.height:
        _missing(continues.height)
    for step in steps:
        known[step.header.height] = step
        past.verify(step.header)
        check_certificate(step)
