"""Today's binary opens the copies, keys and proofs that every release has saved beside its testnet."""

from harness import fixtures
from test_data import AGED, Recorded, aged, for_each_release


class NextDay(Recorded):
    def choose(self, found):
        # `NextYear` makes the same checks.
        return [release for release in found if release.name != AGED]

    @for_each_release
    def test_saved_copy(self, program, expected):
        saved = expected["saved"]
        self.assertEqual(program("testnet load before")["root"], saved["root"])
        program("testnet down")
        program("testnet --detach")
        self.assert_contents(expected["snapshot"])
        program.reach("testnet/node0", saved["height"])
        self.assertEqual(program(f"query block {saved['height']} --node node0")["state_root"], saved["root"])
        program("query record notes later", 3)
        self.assert_goes_on()

    @for_each_release
    def test_keys_proofs_restored_chain_archive_and_backup(self, program, expected):
        self.assert_keys_and_proofs(program, expected)
        program("testnet --detach --dir restored")
        self.assert_contents(expected["restored"], sample_commands=True)
        self.assert_goes_on("restored")
        self.assert_restores("state.tintype")
        # 1807688 had no backups.
        if "backup" in expected:
            self.assert_backup_restores(program, expected)

    def assert_keys_and_proofs(self, program, expected):
        self.assert_same(expected["keys"], program("keys list"))
        imported = program("keys import copy erin.key --dir laptop")
        self.assertEqual(imported["address"], program("keys show erin")["address"])
        for line, result in (expected["proofs"] | expected["checks"]).items():
            if line.startswith("verify answer"):
                # Up to 0.1.5, these fields were neither checked nor listed.
                unchecked = {"sent_transactions", *(["certificate"] if "--trust" in line else [])}
                unlisted = (unchecked & program.read(line.split()[2]).keys()) - set(result["not_proven"])
                result["not_proven"] += sorted(unlisted)
                # Up to 0.1.6, the names were copied from the file.
                for validator in result.get("proven", {}).get("validators", ()):
                    validator["name"] = None
            self.assert_same(result, program(line), line)
        program.write("false.json", program.read("proof-account.json") | {"balance": 1})
        program("verify answer false.json", 4)

    def assert_backup_restores(self, program, expected):
        self.assert_same(expected["backup"], program(f"backup verify backups {fixtures.GENESIS}"))
        answers = expected["killed"][0]["answers"]
        nodes = f"--validators 1 --base-port {program.reserve_ports()}"
        restored = program(f"restore backups --dir of-backup {nodes} --require-complete {fixtures.GENESIS}")
        self.assertEqual(restored["continues"]["root"], answers["accounts"]["state_root"])
        for query in ("space notes --all", "space counter --all"):
            self.assert_same(answers[query]["records"], program(f"query {query} --dir of-backup")["records"])
        self.assert_goes_on("of-backup")


class NextYear(NextDay):
    DAYS = 366

    def choose(self, found):
        return [aged(found)]
