"""Splits the query editor's scripts into statements, and refuses those that can't keep their meaning there."""

import re

from aurora_lab.console.databases import AURORA_MYSQL
from aurora_lab.console.errors import ConsoleError
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api.statements import Statement
lazy from aurora_lab.emulator.controlplane.data_api.mysql import MySqlStatement

# The patterns match the start of a statement's outline: see `_outline`.
REFUSALS = {
    r"(.* )?(['\"`$]|/ ?\*) ": "has a quote or a comment that isn't closed. Close it",
    r"(.* )?\\ |(delimiter|source|connect|system|exit|quit) ": "has a command of the client. Use {client}",
    r"create (?!table )(?>.*?\b(procedure|function|trigger|event) ).*\bbegin ": (
        "has a body that isn't quoted. Use {client}"
    ),
    r"copy (.* )?(stdin|stdout) |load (data|xml) (\w+ )?local ": "needs the client's input or output. Use {client}",
    r"set .*(no_backslash_escapes|standard_conforming_strings (=|to) (?!on\b)|bytea_output)": (
        "changes how strings are written. Use {client}"
    ),
    r"(begin|start transaction|commit|end|abort|xa|prepare transaction|rollback(?! (\w+ )?to )) |set .*autocommit": (
        "begins or ends a transaction. Remove it and choose the mode Transaction, which commits at the end and rolls "
        "back after an error, or use {client}"
    ),
}
MYSQL_TRANSACTIONAL = (
    r"(\(|select|insert|update|delete|replace|with|values|table|do|show|explain|describe|desc|use|savepoint|release"
    r"|rollback|(create|drop) temporary|set(?! password | default role )) "
)
"""The statements that never commit. DDL does, and so may a procedure or a prepared statement."""
SESSION_SETTING = r"(set(?! password | default role | global | persist )|reset|use|lock) "


def split_statements(script: str, engine: str) -> list[str]:
    """Split a script at the semicolons outside strings and comments, because the Data API takes one statement."""
    statements = []
    start = 0
    has_content = False
    for token in _dialect(engine).tokenize(script):
        is_end = script[token.start : token.end] == ";"
        if is_end:
            if has_content:
                statements.append(script[start : token.start].strip())
            start = token.end
        has_content = not is_end
    return [*statements, script[start:].strip()] if has_content else statements


def validate_statements(statements: list[str], engine: str, *, is_transaction: bool) -> None:
    """Raise ConsoleError unless the statements, in one session of the Data API, do what they do in psql or mysql."""
    dialect = _dialect(engine)
    is_mysql = engine == AURORA_MYSQL
    outlines = [_outline(sql, dialect) for sql in statements]
    for number, outline in enumerate(outlines, 1):
        problems = [problem for pattern, problem in REFUSALS.items() if re.match(pattern, outline)]
        if outline.count("(") != outline.count(")"):
            problems.append("ends inside parentheses. Close them, or use {client}")
        if is_mysql and is_transaction and not re.match(MYSQL_TRANSACTIONAL, outline):
            problems.append("could make MySQL commit the transaction. Choose the mode Auto-commit")
        try:
            dialect(statements[number - 1]).bind_parameters(())
        except AwsError:
            problems.append(
                "has what the Data API takes for a parameter. Put a space after the colon, or use {client}"
            )
        if problems:
            problem = problems[0].format(client="mysql" if is_mysql else "psql")
            raise ConsoleError(f"Nothing was run. Statement {number} {problem}.")
    if all(re.match(SESSION_SETTING, outline) for outline in outlines):
        raise ConsoleError(
            "Nothing was run. Settings and locks end with the script: add the statements that need them. "
            "For another database, choose Change database."
        )


def _dialect(engine: str) -> type[Statement]:
    return MySqlStatement if engine == AURORA_MYSQL else Statement


def _outline(sql: str, dialect: type[Statement]) -> str:
    """Return the tokens in lower case, each followed by a space. A quoted one becomes its letters and a `?`."""
    outline = "".join(
        f"{token.value} "
        if token.kind in ("word", "other")
        else re.sub(r"\W", "", token.value.lower()) + "? "
        for token in dialect.tokenize(sql)
    )
    return re.sub(r"/ \* ! \d* ?|\* / ", "", outline)  # MySQL runs what is in /*!80000 … */
