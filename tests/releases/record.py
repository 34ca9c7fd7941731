"""Records the data, the interface and the examples of a release, with its own program."""

import argparse
import shutil
import subprocess
import tempfile
from pathlib import Path

import further_chains
import interface
from harness import fixtures
from harness.program import RELEASES, ROOT, build, sandbox, source_of

EXAMPLES = ("ledger", "cli/client", "node/clients/python", "node/clients/javascript")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    parser.add_argument("--binary", type=Path, help="the release's program [default: build it from git]")
    parser.add_argument("--s3-binary", type=Path, help="the same with the feature s3, if --binary lacks it")
    parser.add_argument("--no-data", action="store_true", help="record only the interface and the examples")
    args = parser.parse_args()
    resolve = ["git", "rev-parse", "--verify", "--quiet", f"{args.commit}^{{commit}}"]
    commit = subprocess.run(resolve, cwd=ROOT, stdout=subprocess.PIPE, text=True).stdout[:7]
    if not commit:
        parser.error(f"git does not know the commit {args.commit}")
    if (RELEASES / commit).exists():
        parser.error(f"{commit} is already recorded, and a recording never changes")
    binary = args.binary.resolve() if args.binary else build(commit, "s3")
    with source_of(commit) as source, tempfile.TemporaryDirectory() as temporary:
        staged = Path(temporary, commit)
        for library in EXAMPLES:
            if (examples := source / library / "examples").exists():
                shutil.copytree(examples, staged / "examples", dirs_exist_ok=True)
        if not args.no_data:
            further_chains.write(binary, staged)
            with sandbox(binary) as program:
                fixtures.write(program, (args.s3_binary or binary).resolve(), staged / fixtures.FILE)
        interface.save(interface.observe(binary, source), staged / interface.FILE)
        interface.save_declarations(binary, source, staged / interface.DECLARATIONS_FILE)
        shutil.move(staged, RELEASES)
    print(f"recorded {(RELEASES / commit).relative_to(ROOT)}")


if __name__ == "__main__":
    main()
