"""Inserts the console's calls into the source of a notebook cell. It does no I/O.

The calls stand between two comments, so the cell is plain Python or bash wherever it runs. `console_calls.py` uses the
comments to skip calls that the console has already made.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

BLOCK_START = "# From the console: "
BLOCK_END = "# End of the console's calls"
BLOCK = re.compile(
    rf"^{BLOCK_START}(?P<title>.*)\n(?P<code>(?:(?!{BLOCK_START}).*\n)*?){BLOCK_END}[ \t]*$", re.MULTILINE
)
PLACEHOLDER = re.compile(r"^# Your answer goes here\.[ \t]*$", re.MULTILINE)
CELL_MAGIC = re.compile(r"\s*(%%\w+)")
CLI = "cli"
BOTO3 = "boto3"
LANGUAGE_NAMES = {CLI: "AWS CLI", BOTO3: "boto3"}
BASH_MAGIC = "%%bash"


class InsertionError(Exception):
    """The calls don't belong in this cell. The message says what to do."""


@dataclass(frozen=True, slots=True)
class Insertion:
    source: str
    """The cell's new source."""
    language: str
    code: str
    """The calls, in `language`."""


def insert_calls(source: str, title: str, code_by_language: Mapping[str, str], preferred: str) -> Insertion:
    """Add the calls to a cell, in the cell's language. Only an empty Python cell takes the `preferred` language.

    They replace the placeholder comment, or follow the calls that were inserted last, or go to the end. If the cell
    already has them, its source is unchanged. Raises InsertionError.
    """
    magic = CELL_MAGIC.match(source)
    if magic and magic[1] != BASH_MAGIC:
        raise InsertionError(f"The selected cell is a {magic[1]} cell. Click a Python or %%bash cell.")
    if not magic and preferred == CLI and not PLACEHOLDER.sub("", source).strip():
        return insert_calls(BASH_MAGIC, title, code_by_language, preferred)
    language = CLI if magic else BOTO3
    code = code_by_language[language].strip()
    blocks = list(BLOCK.finditer(source))
    if any(block["code"].strip() == code for block in blocks):
        return Insertion(source, language, code)
    block = f"{BLOCK_START}{' '.join(title.split())}\n{code}\n{BLOCK_END}"
    if blocks:
        before = source[: blocks[-1].end()] + "\n\n"
        after = source[blocks[-1].end() :]
    elif placeholder := PLACEHOLDER.search(source):
        before = source[: placeholder.start()]
        after = source[placeholder.end() :]
    else:
        before = source + ("\n" if source and not source.endswith("\n") else "")
        after = ""
    return Insertion(before + block + after, language, code)
