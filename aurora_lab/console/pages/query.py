"""The query editor: runs a script through the Data API, one statement at a time."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from flask import Blueprint, redirect, render_template, request
from flask.typing import ResponseReturnValue

from aurora_lab.console.actions.query import capture_secret_arn, session_params
from aurora_lab.console.aws import Aws
from aurora_lab.console.context import action_url, current_aws
from aurora_lab.console.databases import AURORA_MYSQL, Database, find_database
from aurora_lab.console.errors import ApiError, ConsoleError
from aurora_lab.console.pages.forms import recorded_code
from aurora_lab.console.steps import Document
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import tokenize_sql

MAX_SCRIPT_CHARACTERS = 65_536
"""The Data API's limit for one statement."""
MAX_STATEMENTS = 100
MAX_ROWS = 500
MAX_CELL_CHARACTERS = 1000
MAX_CELLS = 20_000
"""For all results of a script together."""
MYSQL_TOKEN_PATTERN = re.compile(
    r"""(?P<space>\s+|(?:\#|--(?=\s|$))[^\n]*|/\*(?!!).*?(?:\*/|$))
    |'(?:[^'\\]|\\.)*'?|"(?:[^"\\]|\\.)*"?|`[^`]*`?|\w+|.""",
    re.VERBOSE | re.DOTALL,
)

blueprint = Blueprint("query", __name__)


@dataclass(frozen=True, slots=True)
class Result:
    sql: str
    message: str
    is_error: bool = False
    columns: Sequence[str] = ()
    rows: Sequence[Sequence[str | None]] = ()
    note: str = ""


@blueprint.route("/query", methods=["GET", "POST"])
def editor() -> ResponseReturnValue:
    if not request.args.get("cluster") or not request.args.get("user"):
        return redirect(action_url("query", cluster=request.args.get("cluster", "")))
    aws = current_aws()
    cluster = find_database(aws, "cluster", request.args["cluster"])
    results = []
    error = None
    if request.method == "POST":
        try:
            results = _run_script(aws, cluster, request.form.get("sql", "").replace("\r\n", "\n"))
        except ConsoleError as failure:
            error = failure
    page = {"title": "Query editor", "cluster": cluster, "results": results, "error": error}
    return render_template(
        "query.html", **page, code=recorded_code(aws) if results else None
    ), 422 if error else 200


def split_statements(script: str, engine: str) -> list[str]:
    """Split a script at the semicolons outside strings and comments, because the Data API takes one statement."""
    statements = []
    start = 0
    has_content = False
    for token_start, token_end in (*_token_spans(script, engine), (len(script), len(script))):
        if script[token_start:token_end] not in (";", ""):
            has_content = True
            continue
        if has_content:
            statements.append(script[start:token_start].strip())
        start = token_end
        has_content = False
    return statements


def _token_spans(script: str, engine: str) -> Iterator[tuple[int, int]]:
    if engine == AURORA_MYSQL:
        return (match.span() for match in MYSQL_TOKEN_PATTERN.finditer(script) if match.lastgroup != "space")
    return ((token.start, token.end) for token in tokenize_sql(script))


def _run_script(aws: Aws, cluster: Database, script: str) -> list[Result]:
    if len(script) > MAX_SCRIPT_CHARACTERS:
        raise ConsoleError(
            f"The script is longer than {MAX_SCRIPT_CHARACTERS:,} characters. Run it with psql instead."
        )
    statements = split_statements(script, cluster.engine)
    if not 0 < len(statements) <= MAX_STATEMENTS:
        raise ConsoleError(f"Enter 1 to {MAX_STATEMENTS} SQL statements. This script has {len(statements)}.")
    secret_arn = capture_secret_arn(aws, cluster, request.args["user"])
    params = session_params(cluster, secret_arn, request.args.get("database", ""))
    is_transaction = request.form.get("mode") == "transaction"
    if is_transaction:
        begin = ("rds-data", "begin_transaction")
        params["transactionId"] = aws.capture("transaction_id", ("transactionId",), *begin, **params)
    results: list[Result] = []
    for sql in statements:
        cells_left = MAX_CELLS - sum(len(result.rows) * len(result.columns) for result in results)
        results.append(_run_statement(aws, params, sql, cells_left))
        if results[-1].is_error and (is_transaction or request.form.get("stop_on_error")):
            break
    if is_transaction:
        results.append(_end_transaction(aws, params, commit=not results[-1].is_error))
    return results


def _end_transaction(aws: Aws, params: Document, *, commit: bool) -> Result:
    transaction = {name: value for name, value in params.items() if name != "database"}
    if not commit:
        with suppress(ApiError):  # the statement's error may have ended the transaction already
            aws.call("rds-data", "rollback_transaction", **transaction)
        return Result("ROLLBACK", "The transaction was rolled back.")
    try:
        aws.call("rds-data", "commit_transaction", **transaction)
    except ApiError as error:
        return Result("COMMIT", f"{error.code}: {error.message}", is_error=True)
    return Result("COMMIT", "The transaction was committed.")


def _run_statement(aws: Aws, params: Document, sql: str, cells_left: int) -> Result:
    try:
        response = aws.call("rds-data", "execute_statement", **params, sql=sql, includeResultMetadata=True)
    except ApiError as error:
        note = "The Data API returns at most 1 MB. Add a LIMIT." if "size limit" in error.message else ""
        return Result(sql, f"{error.code}: {error.message}", is_error=True, note=note)
    if "records" not in response:
        return Result(sql, f"Success. Rows affected: {response.get('numberOfRecordsUpdated', 0):,}")
    columns = [column.get("label") or column.get("name", "") for column in response.get("columnMetadata", ())]
    records = response["records"]
    values = [
        list(map(_field_text, record))
        for record in records[: min(MAX_ROWS, cells_left // max(1, len(columns)))]
    ]
    rows = [[_shorten(value) for value in row] for row in values]
    notes = [f"Only the first {len(rows):,} rows are shown."] if len(rows) < len(records) else []
    notes += [f"Values are cut after {MAX_CELL_CHARACTERS:,} characters."] if rows != values else []
    return Result(sql, f"Rows returned: {len(records):,}", columns=columns, rows=rows, note=" ".join(notes))


def _shorten(value: str | None) -> str | None:
    return f"{value[:MAX_CELL_CHARACTERS]}…" if value and len(value) > MAX_CELL_CHARACTERS else value


def _field_text(field: Document) -> str | None:
    """Return a Data API Field as text, or None for NULL."""
    ((kind, value),) = field.items()
    if kind == "isNull":
        return None
    if kind == "blobValue":
        return f"\\x{value.hex()}"
    return value if isinstance(value, str) else json.dumps(_array(value) if kind == "arrayValue" else value)


def _array(value: Document) -> list[Any]:
    ((kind, items),) = value.items()
    return [_array(item) for item in items] if kind == "arrayValues" else list(items)
