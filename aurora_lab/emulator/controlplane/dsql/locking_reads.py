"""Checks that SELECT … FOR UPDATE reads one table and has its whole primary key in the condition.

That was DSQL's rule until August 2026. Since then, DSQL allows any condition (FACTS 10.9).
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from typing import TypeAlias, Union

from aurora_lab.emulator.controlplane.dsql.restrictions import FEATURE_NOT_SUPPORTED
from aurora_lab.emulator.controlplane.dsql.statements import ROW_LOCK_KEYWORDS, Statement, TableName
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token

Node: TypeAlias = Union[Token, "Nodes"]
Nodes: TypeAlias = list[Node]
"""A list of tokens, in which each parenthesized group is a nested list."""
_CLAUSE_KEYWORDS = frozenset(
    {"where", "group", "having", "window", "order", "limit", "offset", "fetch", "for"}
)
_QUANTIFIERS = frozenset({"any", "some", "all"})
_SINGLE_ROW_HINT = (
    "Lock a single row with WHERE key = value. Since August 2026, DSQL on AWS accepts any condition."
)


@dataclass(frozen=True, slots=True)
class LockingQuery:
    """The table and columns of a query with FOR UPDATE."""

    table: TableName
    equality_columns: frozenset[str]
    """The columns that the condition compares with `=`."""

    def require_full_key(self, key_columns: Collection[str]) -> None:
        """Raise RefusedError unless the condition compares every primary key column with `=`."""
        if not self.equality_columns.issuperset(key_columns):
            message = "can be applied only on tables with equality predicates on the key"
            raise RefusedError(
                FEATURE_NOT_SUPPORTED, f"locking clause such as FOR UPDATE {message}", _SINGLE_ROW_HINT
            )


def parse_locking_query(statement: Statement) -> LockingQuery:
    """Parse a statement of the kind LOCK. Raise RefusedError unless it reads exactly one table."""
    query = _find_locking_select(statement)
    from_clause = _extract_clause(query, "from")
    if from_clause and _node_word(from_clause[0]) == "only":
        from_clause = from_clause[1:]
    if (
        not from_clause
        or not _node_identifier(from_clause[0])
        or any(_node_word(node) in (",", "join", "(") for node in from_clause)
    ):
        message = "locking clause such as FOR UPDATE can be applied on a single table"
        raise RefusedError(FEATURE_NOT_SUPPORTED, message, _SINGLE_ROW_HINT)
    table = [_node_identifier(from_clause[0])]
    if len(from_clause) > 2 and _node_word(from_clause[1]) == ".":
        table.append(_node_identifier(from_clause[2]))
    return LockingQuery(tuple(table), frozenset(_equality_columns(_extract_clause(query, "where"))))


def _find_locking_select(statement: Statement) -> Nodes:
    """Return the query that the last FOR UPDATE belongs to, up to that clause."""
    levels: list[Nodes] = [[]]
    select: Nodes = []
    for token, word, next_word in zip(
        statement.tokens, statement.words, (*statement.words[1:], ""), strict=True
    ):
        if word == "(":
            levels.append([])
        elif word == ")" and len(levels) > 1:
            inner = levels.pop()
            levels[-1].append(inner)
        else:
            if word == "for" and next_word in ROW_LOCK_KEYWORDS:
                select = levels[-1].copy()
            levels[-1].append(token)
    return select


def _extract_clause(query: Nodes, keyword: str) -> Nodes:
    """Return the nodes between a keyword and the next clause."""
    words = [_node_word(node) for node in query]
    if keyword not in words:
        return []
    start = words.index(keyword) + 1
    return query[
        start : next(
            (position for position in range(start, len(words)) if words[position] in _CLAUSE_KEYWORDS), None
        )
    ]


def _equality_columns(condition: Nodes) -> Iterator[str]:
    """Yield the columns that the condition compares with `=`, ignoring its other AND terms."""
    for conjunct in _split_nodes(condition, "and"):
        if len(conjunct) == 1 and isinstance(conjunct[0], list):
            yield from _equality_columns(conjunct[0])
        sides = _split_nodes(conjunct, "=")
        if len(sides) == 2 and not any(_node_word(node) in _QUANTIFIERS | {"or"} for node in conjunct):
            yield from (column for side in sides if (column := _column_name(side)))


def _column_name(side: Nodes) -> str:
    """Return the column's name if one side of an equation is just a column, qualified or not, else ""."""
    if len(side) == 3 and _node_word(side[1]) == ".":
        return _node_identifier(side[2])
    return _node_identifier(side[0]) if len(side) == 1 else ""


def _split_nodes(nodes: Nodes, separator: str) -> list[Nodes]:
    groups: list[Nodes] = [[]]
    for node in nodes:
        if _node_word(node) == separator:
            groups.append([])
        else:
            groups[-1].append(node)
    return groups


def _node_word(node: Node) -> str:
    """Return a keyword's or operator's text, `(` for a parenthesized group, and "" for anything else."""
    if isinstance(node, list):
        return "("
    return node.value if node.kind in ("word", "other") else ""


def _node_identifier(node: Node) -> str:
    """Return an identifier's text, and "" for any other node."""
    return node.value if isinstance(node, Token) and node.is_identifier else ""
