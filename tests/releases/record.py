"""Records the data of a release with its own binary, and its documented commands and examples."""

import argparse
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path

import further_chains
from harness import fixtures
from harness.program import RELEASES, ROOT, build, sandbox, source_of

EXAMPLES = ("ledger", "cli/client", "node/clients/python", "node/clients/javascript")
PASTED_PAGES = ("README.md", "docs/guide/testnet.md", "docs/guide/books.md")
REFERENCE_PAGES = (
    "docs/reference/commands.md",
    "docs/reference/configuration.md",
    "docs/reference/errors.md",
    "docs/monitoring.md",
)
# The gate reads these from a file, because a shallow clone is missing the release's commit.
DOCUMENTS = RELEASES / "last_release.tar.xz"


def save_documents(commit: str) -> None:
    with source_of(commit) as source, tarfile.open(DOCUMENTS, "w:xz") as archive:
        for page in PASTED_PAGES + REFERENCE_PAGES:
            archive.add(source / page, page)
        for library in EXAMPLES:
            for example in sorted((source / library / "examples").iterdir()):
                archive.add(example, f"examples/{example.name}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    parser.add_argument("--binary", type=Path, help="the release's program [default: build it from git]")
    parser.add_argument("--s3-binary", type=Path, help="the same with the feature s3, if --binary lacks it")
    args = parser.parse_args()
    resolve = ["git", "rev-parse", "--verify", "--quiet", f"{args.commit}^{{commit}}"]
    commit = subprocess.run(resolve, cwd=ROOT, stdout=subprocess.PIPE, text=True).stdout[:7]
    if not commit:
        parser.error(f"git does not know the commit {args.commit}")
    if (RELEASES / commit).exists():
        parser.error(f"{commit} is already recorded, and a recording never changes")
    binary = args.binary.resolve() if args.binary else build(commit, "s3")
    with tempfile.TemporaryDirectory() as temporary:
        staged = Path(temporary, commit)
        staged.mkdir()
        further_chains.write(binary, staged)
        with sandbox(binary) as program:
            fixtures.write(program, (args.s3_binary or binary).resolve(), staged / fixtures.FILE)
        shutil.move(staged, RELEASES)
    save_documents(commit)
    print(f"recorded {(RELEASES / commit).relative_to(ROOT)}")


if __name__ == "__main__":
    main()
