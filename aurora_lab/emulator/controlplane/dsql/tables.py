"""Allows only the forms of CREATE TABLE and ALTER TABLE that DSQL's guide lists (FACTS 10.38).

`limits.sql` checks what needs the catalog, such as the columns' types.
"""

import re

from aurora_lab.emulator.controlplane.dsql.statements import Statement
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError

_ALTER_TABLE = re.compile(r"alter table (async )?(?:if exists )?(?:only )?\S+(?: \. \S+)?(?: \*)? (.*)")
_ADD_CONSTRAINT = r"add (constraint \S+ )?(?=check |foreign key |unique |primary key |exclude (\(|using ))"
_DROP_COLUMN = re.compile(r"drop (?!constraint )(?:column )?(?:if exists )?(\S+)")
_ACTIONS = (
    (rf"{_ADD_CONSTRAINT}((check|foreign key) .* not valid|unique using index)\b", ""),
    (
        _ADD_CONSTRAINT,
        "unsupported ALTER TABLE ADD CONSTRAINT statement",
        "Add a CHECK or FOREIGN KEY with NOT VALID. For UNIQUE, use CREATE UNIQUE INDEX ASYNC.",
    ),
    (
        r"add .* ((?<!storage )default|null|check|unique|primary|references|generated|constraint)\b",
        "ALTER TABLE ADD COLUMN with constraint not supported",
        "Add the column with only its type, not even NULL. Then use SET DEFAULT, or ADD CONSTRAINT … NOT VALID.",
    ),
    (r"add |drop |rename |set schema |owner to |alter constraint ", ""),
    (
        r"alter (column )?+\S+ (set data )?type ",
        "unsupported ALTER TABLE ALTER COLUMN ... SET DATA TYPE statement",
        "Add a column of the new type, fill it, and drop the old one.",
    ),
    (
        r"alter (column )?+\S+ (?P<form>set (not null|statistics|compression|expression|\(\))|reset)",
        "unsupported ALTER TABLE ALTER COLUMN ... {form} statement",
    ),
    (r"alter ", ""),
    (
        r"validate constraint ",
        "unsupported ALTER TABLE VALIDATE CONSTRAINT statement",
        "Use ALTER TABLE ASYNC, which returns a job_id.",
    ),
    (r"(?P<form>\S*( [a-z]+)?)", "unsupported ALTER TABLE {form} statement"),
)
"""The first pattern that matches an action decides. It has an error message, or "" if DSQL supports the action."""


def validate_alter_table(statement: Statement) -> None:
    if not (command := _ALTER_TABLE.fullmatch(statement.outline())):
        return
    is_async, actions = command.groups()
    if is_async and re.fullmatch(r"validate constraint \S+", actions):
        return
    for action in actions.split(" , "):
        _reject_column_options(action)
        match, message, hint = next(
            (match, message, hint)
            for pattern, message, *hint in _ACTIONS
            if (match := re.match(pattern, action))
        )
        if message:
            form = match.groupdict().get("form", "").upper()
            raise RefusedError("0A000", message.format(form=form), *hint)


def validate_create_table(statement: Statement) -> None:
    if clause := re.search(r" (?:\(\)|of) (\w+)", statement.outline()):
        name = clause[1] if clause[0].startswith(" (") else "of"
        raise RefusedError("0A000", f"{name.upper()} clause not supported for CREATE TABLE")
    _reject_column_options(statement.outline(depth=1))


def _reject_column_options(outline: str) -> None:
    if option := re.search(
        r" (collate|compression(?= (pglz|lz4|default))|exclude(?= (\(\)|using ))) ", outline
    ):
        raise RefusedError("0A000", f"{option[1].upper()} clause not supported")


def find_dropped_columns(statement: Statement) -> list[str]:
    """Return the columns that an ALTER TABLE drops."""
    command = _ALTER_TABLE.fullmatch(statement.outline())
    names = (
        [match[1] for action in command[2].split(" , ") if (match := _DROP_COLUMN.match(action))]
        if command
        else []
    )
    return [statement.tokens[int(name[1:])].value if name.startswith("#") else name for name in names]
