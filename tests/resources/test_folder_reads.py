"""The cost of a batch or a list does not grow with the number of keys in the folder."""

import subprocess

from harness.program import BURNER
from harness.scene import Scene

ROWS = 20


class FolderReads(Scene):
    @classmethod
    def prepare(cls) -> None:
        cls.program.start_testnet("--validators 1")
        (cls.program.folder / "burner.wasm").write_bytes(BURNER)
        for line in ("program deploy burner burner.wasm", "tx space create notes", "keys add bystander"):
            cls.program(line)

    def reads(self, line: str, file: str) -> int:
        """How often a successful command opens a file of the testnet."""
        program, trace = self.program, self.program.folder / "trace"
        strace = ["strace", "-f", "-qq", "-o", str(trace), "-e", "trace=/^open"]
        subprocess.run(
            [*strace, program.binary, *line.split()],
            cwd=program.folder,
            env=program.env,
            check=True,
            capture_output=True,
        )
        return trace.read_text().count(f'testnet/{file}"')

    def test_a_batch_reads_each_key_once(self) -> None:
        recipients = ["bob", "carol", "program:burner", self.program("keys show bob")["address"]]
        counts = []
        for repeats in (1, ROWS // len(recipients)):
            self.program.write(
                "batch.json", [{"kind": "transfer", "to": to, "amount": 1} for to in recipients * repeats]
            )
            self.assertEqual(self.reads("tx batch batch.json --dry-run", "keys/bystander"), 1)
            counts.append(self.reads("tx batch batch.json --dry-run", "genesis.json"))
        self.assertEqual(counts[0], counts[1])

    def test_values_that_could_be_secrets_read_each_key_once(self) -> None:
        (self.program.folder / "hashes.csv").write_text(
            "key,value\n" + "".join(f"k{n},{n + 1:064x}\n" for n in range(ROWS))
        )
        self.assertEqual(
            self.reads(
                "tx import notes hashes.csv --label hashes --key-column key --value-column value --dry-run",
                "keys/bystander",
            ),
            1,
        )
