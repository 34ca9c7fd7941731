"""Every command that reads an archive holds it to the rules of docs/internals/formats-snapshot.md."""

import re
import zlib

from harness.scene import PAY, Backup, Network, Scene, ids

from tintype import TakeSnapshot

END, PICTURE, WAITING, VALIDATORS, BLOCK = (number.to_bytes(4, "big") for number in range(5))
HEADER_BYTES = 312


def number(data, at, size):
    return int.from_bytes(data[at : at + size], "big")


def frame(content):
    return len(content).to_bytes(4, "big") + zlib.crc32(content).to_bytes(4, "big") + content


def frames(data):
    while data:
        end = 8 + number(data, 0, 4)
        yield data[8:end]
        data = data[end:]


class Archive:
    """The parts of a file of format 3."""

    def __init__(self, data):
        assert data[16] == 3
        at = 21 + number(data, 17, 4)
        self.head, manifest = data[:at], data[22:at]
        end = HEADER_BYTES + 44
        for item_bytes in (96, 72):
            end += 8 + item_bytes * number(manifest, end, 8)
        self.light_block = manifest[:end]
        self.headers = next(frames(data[at:]))
        first = at = at + 8 + len(self.headers)
        for _ in range(number(manifest, end + 8, 8)):
            at += 4 + number(data, at, 4)
        self.chunks, self.sections = data[first:at], list(frames(data[at:]))

    def changed(self, sections, headers=None):
        return self.head + frame(headers or self.headers) + self.chunks + b"".join(map(frame, [*sections, END]))


class Rules(Scene):
    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1, "b": 1}, block_bytes_max=8192, transaction_bytes_max=4096)
        net.start("a", "b")
        sent = [net.sign("alice", TakeSnapshot()), *net.payments("alice", 100)]
        with net.paused("b"):
            net.send("a", sent)
        cls.height = net.snapshot_from("a", 1)
        net.picture("a", cls.height)
        last = net.block_of("a", sent[-1])
        waiting = net.waiting_at("a", cls.height, sent)
        cls.waiting = [tx for tx in sent if tx.id in waiting]
        cls.program(f"snapshot export {cls.height} archive --dir a")
        cls.archive = Archive((cls.program.folder / "archive").read_bytes())
        backup = Backup(cls.program, "backup --dir a")
        backup.reach("blocks", last + 1)
        backup.kill()
        stored = sorted((cls.program.folder / "backup/blocks").glob("[0-9]" * 20))
        blocks = [section for file in stored for section in frames(file.read_bytes()) if section[:4] == BLOCK]
        cls.undeciding = blocks[blocks.index(cls.archive.sections[-2]) + 1]
        net.stop("a", "b")
        cls.program("init --dir empty --listen /ip4/127.0.0.1/tcp/0 --http 127.0.0.1:0")
        cls.program.write("empty/genesis.json", cls.program.read(net.genesis))

    def headers(self, *pairs):
        entries = (height.to_bytes(8, "big") + block for height, block in pairs)
        return len(pairs).to_bytes(8, "big") + b"".join(entries)

    def exit_codes(self, data):
        (self.program.folder / "changed").write_bytes(data)
        genesis = f"--genesis {self.net.genesis}"
        self.copy("empty", "importer")
        lines = (f"snapshot verify changed {genesis}", f"restore changed --dry-run {genesis}")
        return [self.program.run(line)[0] for line in (*lines, "snapshot import changed importer")]

    def test_an_archive_that_breaks_a_rule_is_refused(self):
        archive, own = self.archive, self.archive.light_block
        picture, validators, *blocks, _ = whole = archive.sections
        whole, waiting = whole[:-1], WAITING + self.waiting[0].encoded
        self.assertEqual([section[:4] for section in whole], [PICTURE, VALIDATORS] + [BLOCK] * len(blocks))
        unsigned = bytearray(own)
        unsigned[HEADER_BYTES + 44 + 8 + 32] ^= 1
        for sections, headers in (
            (whole, self.headers((self.height, own))),
            ([picture, *(WAITING + tx.encoded for tx in self.waiting)], None),
        ):
            self.assertEqual(self.exit_codes(archive.changed(sections, headers)), [0, 0, 0])
        for what, data in {
            "no report lists it": archive.changed([*whole, WAITING + self.net.sign("bob", PAY).encoded]),
            "no validator set": archive.changed([picture, *blocks]),
            "a set twice": archive.changed([picture, validators, validators, *blocks]),
            "a set without a block": archive.changed([picture, validators]),
            "waiting twice": archive.changed([picture, waiting, waiting]),
            "waiting after its block": archive.changed([*whole, waiting]),
            "waiting before its block": archive.changed([picture, waiting, validators, *blocks]),
            "waiting in the picture": archive.changed([picture[:-1] + b"\1" + waiting[4:]]),
            "a block too many": archive.changed([*whole, self.undeciding]),
            "a header of another height": archive.changed(whole, self.headers((self.height + 9999, own))),
            "a false header": archive.changed(whole, self.headers((self.height, bytes(unsigned)))),
            "a header twice": archive.changed(whole, self.headers((self.height, own), (self.height, own))),
            "more after the end": archive.changed(whole) + b"\0",
        }.items():
            with self.subTest(what):
                self.assertEqual(self.exit_codes(data), [4, 4, 4])

    def test_the_advice_for_a_damaged_archive_fits_the_command(self):
        program, genesis = self.program, f"--genesis {self.net.genesis}"
        whole = (program.folder / "archive").read_bytes()
        self.copy("empty", "advised")
        readers = ["snapshot import {} advised", f"snapshot verify {{}} {genesis}", f"picture check {{}} {genesis}"]
        advice = set()
        for data in (whole[:30], whole[: len(self.archive.head) + 200], whole + b"\0", whole[:-40]):
            (program.folder / "cut").write_bytes(data)
            for line in (*readers, "testnet --fork {} --dir fork --detach"):
                advice.add(program(line.format("cut"), 4)["error"]["help"])
        (export,) = re.findall("`tintype (.*?)`", " ".join(advice))
        help = program(f"restore cut --dry-run {genesis}", 4)["error"]["help"]
        self.rehearse(f"cut {re.findall('`tintype restore (.*?)`', help)[0]}")
        self.net.start("a", "b")
        program(f"{export} --dir a")
        self.net.stop("a", "b")
        for line in readers:
            program(line.format("NEW_FILE"))

    def test_dropping_what_waited_names_the_blocks_that_had_decided_it(self):
        undone = self.rehearse("archive --in-flight drop")["undone"]
        self.assertEqual(set(undone["ids"]), ids(self.waiting))
