"""The site's page of the fact table.

The source is `course/facts.md`. It stays in the package, because `lab.fact` and `aurora-lab facts` read it without a
clone. The page shows its tables as lists, and gives each fact an anchor.
"""

import re
from collections.abc import Iterator
from itertools import groupby

from aurora_lab.course.facts import FACTS_FILE, split_cells
from aurora_lab.manual.reference.markdown import format_list

TABLE_MARKER = "<!-- The site shows the table in place of what follows. -->"
_SECTION = re.compile(r"## (\d+)\. ")
_LIST_ITEM = re.compile(r"(\d+)\. (.+)")
_DETAIL_LABELS = {"source": "Source", "evidence": "Evidence", "date": "Date", "conf": "Confidence"}
"""The labels of the columns that are shown below a fact's text, by the first word of their header."""


def insert_fact_table(page: str) -> str:
    """Return `docs/reference/facts.md` with the table in place of its link to the source."""
    return page[: page.index(TABLE_MARKER)] + "\n\n".join(_format_blocks()) + "\n"


def _format_blocks() -> Iterator[str]:
    _title, *lines = FACTS_FILE.read_text(encoding="utf-8").splitlines()
    section = ""
    for is_in_block, group in groupby(lines, lambda line: line not in ("", "---")):
        block = list(group)
        if not is_in_block:
            continue
        if match := _SECTION.match(block[0]):
            section = match[1]
        if block[0].startswith("|"):
            header, _rule, *rows = map(split_cells, block)
            yield format_list(_format_row(header, row) for row in rows)
        elif all(items := [_LIST_ITEM.fullmatch(line) for line in block]):
            yield format_list(f"{_format_number(f'{section}.{item[1]}')} {item[2]}" for item in items if item)
        else:
            yield "\n".join(block)


def _format_number(number: str) -> str:
    return f'<a id="fact-{number.replace(".", "-")}"></a>**{number}**'


def _format_row(header: list[str], row: list[str]) -> str:
    """Return a row of a table of facts, or of a table of source keys, as a list item."""
    if header[0] != "#":
        key, source, date = row
        return f"**{key}**: {source}<br>*{header[2]}:* {date}"
    texts = []
    details = []
    for column, cell in zip(header[1:], row[1:], strict=True):
        label = _DETAIL_LABELS.get(column.lower().split()[0])
        if cell and label:
            details.append(f"*{label}:* {cell}")
        elif cell:
            texts.append(cell)
    return "<br>".join(filter(None, [f"{_format_number(row[0])} {' — '.join(texts)}", " · ".join(details)]))
