"""Collects the manual's pages into the folder that the argument names, for mdBook. `.ci/book` runs this.

The lists in docs/README.md become the table of contents. Pages keep their paths, so the links between them work as
they do in the repository. A linked source file or folder gets a page under `files/`.
"""

import os
import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
README = ROOT / "README.md"
INDEX = ROOT / "docs/README.md"
# Matches the path of a relative link. Code matches without a path, so that nothing in it is taken for a link.
LINK = re.compile(r"```.*?```|`[^`\n]*`|(?<=\]\()(?P<path>[^():#\s]+)(?=[#)])", re.DOTALL)
IMAGES = (".png", ".svg")


def linked_files(file: Path, text: str) -> list[Path]:
    targets = []
    for path in filter(None, LINK.findall(text)):
        target = (file.parent / path).resolve()
        if not target.exists() or not target.is_relative_to(ROOT):
            sys.exit(f"error: {file.relative_to(ROOT)} links to {path}, which is not in the repository")
        targets.append(target)
    return targets


def book_path(file: Path) -> Path:
    path = file.relative_to(ROOT)
    if file.suffix in (".md", *IMAGES):
        return path
    return Path(f"files/{path}.md")


def markdown(file: Path) -> str:
    if file.suffix == ".md":
        return file.read_text()
    heading = f"# {file.relative_to(ROOT)}\n\n"
    if file.is_dir():
        names = sorted(str(child.relative_to(file)) for child in file.rglob("*") if child.is_file())
        return heading + "".join(f"- `{name}`\n" for name in names)
    return f"{heading}````{file.suffix[1:]}\n{file.read_text()}\n````\n"


def with_book_links(file: Path, text: str) -> str:
    def rewrite(match: re.Match[str]) -> str:
        if not match["path"]:
            return match[0]
        target = (file.parent / match["path"]).resolve()
        return os.path.relpath(book_path(target), book_path(file).parent)

    return LINK.sub(rewrite, text)


def copy_reachable(file: Path, output: Path, copied: set[Path]) -> None:
    if file in copied:
        return
    copied.add(file)
    copy = output / book_path(file)
    copy.parent.mkdir(parents=True, exist_ok=True)
    if file.suffix in IMAGES:
        shutil.copyfile(file, copy)
    elif file.suffix == ".md":
        text = file.read_text()
        copy.write_text(with_book_links(file, text))
        for target in linked_files(file, text):
            copy_reachable(target, output, copied)
    else:
        copy.write_text(markdown(file))


def entry(file: Path) -> str:
    title = markdown(file).splitlines()[0].removeprefix("# ")
    return f"[{title}]({book_path(file)})"


def summary(files: set[Path]) -> str:
    lines = ["# Summary", entry(README), entry(INDEX)]
    pages = set(ROOT.glob("docs/**/*.md"))
    unlisted = {file for file in files | pages if file.suffix not in IMAGES} - {README, INDEX}
    for part in INDEX.read_text().split("\n## ")[1:]:
        lines.append(f"\n# {part.splitlines()[0]}\n")
        for page in linked_files(INDEX, part):
            lines.append(f"- {entry(page)}")
            unlisted.discard(page)

    lines.append("\n# Appendix\n\n- [Files in the repository]()")
    for file in sorted(unlisted):
        if file in pages:
            sys.exit(f"error: add {file.relative_to(ROOT)} to {INDEX.relative_to(ROOT)}")
        lines.append(f"  - [{file.relative_to(ROOT)}]({book_path(file)})")
    return "\n".join(lines) + "\n"


def main() -> None:
    output = Path(sys.argv[1])
    files: set[Path] = set()
    copy_reachable(README, output, files)
    (output / "SUMMARY.md").write_text(summary(files))


if __name__ == "__main__":
    main()
