"""Prints the section of book.toml that redirects the old pages of the manual. `.ci/book` runs this."""

import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[1]
# A link to a section leads to the first of these pages that has its heading, or else to the first page.
SPLIT = {
    "apps": ["guide/apps", "reference/transactions"],
    "books": ["guide/books", "reference/books"],
    "deploying": ["guide/deploying", "reference/nodes"],
    "disk": ["guide/resources", "reference/storage"],
    "examples": ["guide/apps", "guide/programs", "guide/deploying"],
    "keys": ["guide/securing", "reference/access"],
    "memory": ["guide/resources", "reference/storage"],
    "mirror": ["guide/books", "reference/mirror"],
    "nodes": ["guide/nodes", "reference/nodes"],
    "private-networks": ["guide/securing", "reference/access"],
    "programs": ["guide/programs", "reference/programs"],
    "proxies": ["guide/deploying", "reference/nodes"],
    "recovery": ["guide/recovery", "reference/recovery"],
    "snapshots": ["guide/sync", "reference/snapshots"],
    "tour": ["guide/testnet"],
    "transactions": ["guide/transactions", "reference/transactions"],
    "troubleshooting": ["guide/troubleshooting", "reference/recovery"],
    "upgrading": ["guide/upgrading", "reference/releases"],
    "validators": ["guide/validators", "reference/access"],
    "verifying": ["guide/verifying", "reference/verification"],
}
REFERENCE = ("benchmarks", "cli", "commands", "configuration", "errors", "faults", "glossary", "http-api", "limits")
FORMATS = ("formats", "formats-access", "formats-programs", "formats-recovery", "formats-snapshot")
MOVED = {"reference": REFERENCE, "internals": ("architecture", "attacks", "pictures", "reliability", *FORMATS)}
# Sections whose heading has changed.
RENAMED = {
    "deploying.html#keys": "reference/nodes.html#a-nodes-key",
    "examples.html#client-code": "guide/apps.html#examples",
    "examples.html#deployment": "guide/deploying.html",
    "examples.html#programs": "guide/programs.html#example-programs",
    "memory.html#watching-it": "guide/resources.html#watching-the-budget",
    "mirror.html#verifying": "guide/books.html#verifying-the-mirror",
    "mirror.html#what-it-copies": "guide/books.html#what-the-mirror-copies",
    "transactions.html#when-the-answer-is-unclear": "reference/transactions.html#what-a-sender-may-conclude",
    "upgrading.html#builds-with-a-faulty-signature-library": "reference/releases.html#earlier-releases",
    "upgrading.html#clients-of-earlier-releases": "reference/releases.html#earlier-releases",
    "upgrading.html#data-of-earlier-releases": "reference/releases.html#earlier-releases",
    "upgrading.html#lists-that-014-accepted": "reference/releases.html#earlier-releases",
    "upgrading.html#nodes-of-earlier-releases": "reference/releases.html#earlier-releases",
}


def anchors(page: str) -> list[str]:
    headings = re.findall(r"^##+ (.*)", (DOCS / f"{page}.md").read_text(), re.MULTILINE)
    return [re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings]


def main() -> None:
    moved = {old: [f"{part}/{old}"] for part, pages in MOVED.items() for old in pages}
    print("\n[output.html.redirect]")
    for old, (first, *others) in (SPLIT | moved).items():
        print(f'"/docs/{old}.html" = "{first}.html"')
        placed = set(anchors(first))
        for page in others:
            for anchor in sorted(set(anchors(page)) - placed):
                print(f'"/docs/{old}.html#{anchor}" = "{page}.html#{anchor}"')
                placed.add(anchor)
            if page.startswith("reference/"):
                print(f'"/docs/{old}.html#reference" = "{page}.html"')
    for old, new in RENAMED.items():
        print(f'"/docs/{old}" = "{new}"')


if __name__ == "__main__":
    main()
