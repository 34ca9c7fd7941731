"""Saves rows in the forms in which people keep lists."""

import csv
import io
import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from random import Random

SEPARATORS = {"csv": ",", "tsv": "\t", "txt": ";"}


def write_sheet(stem: Path, rows: Sequence[Mapping[str, object]], random: Random, shuffles: bool = True) -> Path:
    """Draws the format, the encoding, and with `shuffles` the order of the columns."""
    form = random.choice((*SEPARATORS, "json", "jsonl"))
    columns = random.sample(list(rows[0]), len(rows[0])) if shuffles else list(rows[0])
    rows, text = [{name: row[name] for name in columns} for row in rows], io.StringIO()
    if form == "json":
        json.dump(rows, text, indent=2)
    elif form == "jsonl":
        text.writelines(f"{json.dumps(row, ensure_ascii=False)}\n" for row in rows)
    else:
        writer = csv.DictWriter(text, columns, delimiter=SEPARATORS[form], lineterminator=random.choice(("\n", "\r\n")))
        writer.writeheader()
        writer.writerows(rows)
    file = stem.with_suffix(f".{form}")
    file.write_bytes(text.getvalue().encode(random.choice(("utf-8", "utf-8", "utf-8-sig", "utf-16"))))
    return file
