"""Updates the process IDs that a learner has copied into an answer from an output before a rollback."""

import ast
import re
from collections.abc import Mapping

SQL_PROCESS_IDS = re.compile(r"(?:_backend *\(|\bpid *(?:=|in\b))[\d\s,()']*", re.IGNORECASE)
"""Matches SQL that takes process IDs, such as `pid =` or `_backend(`, and the numbers after it."""
PROCESS_ID_NAME = re.compile(r"pid|process|holder|blocker|culprit|session", re.IGNORECASE)
NUMBER = re.compile(r"\d+")


def replace_process_ids(tree: ast.AST, new_ids: Mapping[int, int]) -> dict[int, int]:
    """Change the numbers that the code uses as process IDs, and no others. Return the replacements made."""
    replaced = {}

    def replace(number: int) -> int:
        if number in new_ids:
            replaced[number] = new_ids[number]
        return new_ids.get(number, number)

    def replace_in_sql(match: re.Match[str]) -> str:
        return NUMBER.sub(lambda number: str(replace(int(number[0]))), match[0])

    for node in ast.walk(tree):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            node.value = SQL_PROCESS_IDS.sub(replace_in_sql, node.value)
        for constant in _find_process_id_constants(node):
            if type(constant.value) is int:
                constant.value = replace(constant.value)
    return replaced


def _find_process_id_constants(node: ast.AST) -> list[ast.Constant]:
    """Return the constants that are assigned to a process ID variable, or passed with a query for process IDs."""
    values: list[ast.expr] = []
    if isinstance(node, ast.Assign) and any(
        PROCESS_ID_NAME.search(ast.unparse(name)) for name in node.targets
    ):
        values = [node.value]
    elif isinstance(node, ast.Call):
        texts = [
            item.value for item in node.args if isinstance(item, ast.Constant) and isinstance(item.value, str)
        ]
        values = node.args if any(map(SQL_PROCESS_IDS.search, texts)) else []
    elements = [item for value in values for item in getattr(value, "elts", [value])]
    return [item for item in elements if isinstance(item, ast.Constant)]
