"""Names the ways in which the grader differs from a learner's notebook, if a failed answer has met one.

The table in `docs/learners/points.md` has a row for each. Most are met in other programs, which leave nothing but their
output. So this searches text, and only adds a note.
"""

import re
from dataclasses import dataclass

from aurora_lab.course.checking.verdicts import TOO_SLOW


@dataclass(frozen=True, slots=True)
class Difference:
    topic: str
    """The first column of its row in the table."""
    pattern: str
    """Matches the verdict's name, or a part of the answer, its output or its errors."""
    fact: str


DIFFERENCES = (
    Difference("Time", rf"\A{TOO_SLOW}$", "stops a slow cell. Use a waiter instead of a long sleep."),
    Difference(
        "Size",
        r"\Atoo-loud$|MemoryError|File too large|It (used|started|stored) more than",
        "limits memory, output, files and processes.",
    ),
    Difference(
        "Programs",
        r"command not found|: not found$|exit status 127|ModuleNotFoundError|Unknown options:.*--no-cli-",
        "has only the lab's programs and packages, and may have version 1 of the AWS CLI.",
    ),
    Difference(
        "Files",
        r"No such file or directory|FileNotFoundError|The config profile .* could not be found",
        "has only the files that the notebook writes, and none of your settings.",
    ),
    Difference(
        "Permissions",
        r"PermissionError|Permission denied",
        "may forbid writing outside `~` and `/tmp`, and with that `multiprocessing`.",
    ),
    Difference("Variables", r"unbound variable|KeyError: '[A-Z_]+'", "has none of your shell's variables."),
    Difference(
        "Network",
        r"URLError|Could not resolve host|Network is unreachable|NameResolutionError",
        "may have no network but the region's.",
    ),
    Difference("Input", r"StdinNotImplementedError", "can't type an answer to `input()` or `getpass()`."),
    Difference("Clock", r"\blab\.clock\(", "keeps the speed of its own lab clock."),
    Difference("Setup", r"\blab\.set_up\(", "skips `lab.set_up`."),
    Difference(
        "Checks",
        r"\blab\.check\([^()]*\)\.|\.passed\b",
        "reports that an exercise with variables has passed only after that exercise's check cell.",
    ),
)


def describe_differences(verdict_name: str, *texts: str) -> str:
    """Return a sentence for each difference that shows in a failed answer, or ""."""
    text = "\n".join([verdict_name, *texts])
    return " ".join(
        f"{'The' if difference.topic == 'Size' else 'Unlike your notebook, the'} grader {difference.fact}"
        for difference in DIFFERENCES
        if re.search(difference.pattern, text, re.MULTILINE)
    )
