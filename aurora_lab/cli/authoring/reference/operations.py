"""The page that says which operations each kind of database supports."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from aurora_lab.cli.authoring.reference.markdown import format_list
from aurora_lab.cli.torture.operations import KINDS, OPERATIONS, DatabaseKind


def render() -> Iterator[str]:
    yield "# Operations by kind of database"
    yield (
        "A test runs every cell of this table on real servers while a client writes. **Yes** means that the operation "
        "loses no acknowledged row. **No** means that it is refused at once, as on AWS. **Not here** is a limit of the "
        "lab. A deleted DSQL cluster has no final snapshot, and is recovered from its backup instead."
    )
    rows = [[kind.title, *(_format_cell(kind, name) for name in OPERATIONS)] for kind in KINDS.values()]
    yield "\n".join(
        map(_format_row, [["kind", *OPERATIONS.values()], ["---"] * (1 + len(OPERATIONS)), *rows])
    )
    for kind in KINDS.values():
        if kind.refused:
            yield f"## Refused: {kind.title}"
            by_reason = defaultdict(list)
            for name, refusal in kind.refused.items():
                by_reason[refusal.reason].append(OPERATIONS[name])
            yield format_list(f"{'; '.join(names)}: {reason}" for reason, names in by_reason.items())


def _format_cell(kind: DatabaseKind, operation: str) -> str:
    if operation not in kind.refused:
        return "yes"
    return "not here" if kind.refused[operation].is_lab_limit else "no"


def _format_row(cells: Iterable[str]) -> str:
    return f"| {' | '.join(cells)} |"
