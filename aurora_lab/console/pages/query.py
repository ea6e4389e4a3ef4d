"""The query editor: runs a script through the Data API, one statement at a time, in one session."""

import json
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from flask import Blueprint, redirect, render_template, request
from flask.typing import ResponseReturnValue

from aurora_lab.console.actions.query import capture_secret_arn, session_params
from aurora_lab.console.aws import Aws
from aurora_lab.console.context import action_url, current_aws
from aurora_lab.console.databases import AURORA_MYSQL, Database, find_database
from aurora_lab.console.errors import ApiError, ConsoleError
from aurora_lab.console.pages.forms import recorded_code
from aurora_lab.console.sql_scripts import split_statements, validate_statements
from aurora_lab.console.steps import Document

MAX_SCRIPT_CHARACTERS = 65_536
"""The Data API's limit for one statement."""
MAX_STATEMENTS = 100
MAX_ROWS = 500
MAX_CELLS = 20_000
"""Shown for all results of a script together. The export has no such limits."""
NO_RESULT_NOTE = (
    "Add a LIMIT, cast the column to text, or use psql or mysql. "
    "In auto-commit, a script that is only a SELECT is canceled at 1 MB."
)

blueprint = Blueprint("query", __name__)


@dataclass(frozen=True, slots=True)
class Result:
    sql: str
    message: str
    is_error: bool = False
    columns: Sequence[str] = ()
    rows: Sequence[Sequence[str | None]] = ()
    shown_rows: int = 0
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
            script = request.form.get("sql", "").replace("\r\n", "\n").removeprefix("\ufeff")
            results = _run_script(aws, cluster, script)
        except ConsoleError as failure:
            error = failure
    page = {"title": "Query editor", "cluster": cluster, "results": results, "error": error}
    return render_template(
        "query.html", **page, code=recorded_code(aws) if results else None
    ), 422 if error else 200


def _run_script(aws: Aws, cluster: Database, script: str) -> list[Result]:
    if len(script) > MAX_SCRIPT_CHARACTERS:
        raise ConsoleError(
            f"The script is longer than {MAX_SCRIPT_CHARACTERS:,} characters. Run it with psql instead."
        )
    statements = split_statements(script, cluster.engine)
    if not 0 < len(statements) <= MAX_STATEMENTS:
        raise ConsoleError(f"Enter 1 to {MAX_STATEMENTS} SQL statements. This script has {len(statements)}.")
    is_transaction = request.form.get("mode") == "transaction"
    validate_statements(statements, cluster.engine, is_transaction=is_transaction)
    secret_arn = capture_secret_arn(aws, cluster, request.args["user"])
    params = session_params(cluster, secret_arn, request.args.get("database", ""))
    # Only a transaction id gives several calls one session, and with it their settings and temporary tables. No lexer
    # could tell whether a script needs that, because any function may change a setting.
    has_session = is_transaction or len(statements) > 1
    if has_session:
        begin = ("rds-data", "begin_transaction")
        params["transactionId"] = aws.capture("transaction_id", ("transactionId",), *begin, **params)
        if not is_transaction:
            autocommit = "SET autocommit = 1" if cluster.engine == AURORA_MYSQL else "COMMIT"
            aws.call("rds-data", "execute_statement", **params, sql=autocommit)
    results: list[Result] = []
    for sql in statements:
        cells_left = MAX_CELLS - sum(result.shown_rows * len(result.columns) for result in results)
        results.append(_run_statement(aws, params, sql, cells_left))
        if results[-1].is_error and (is_transaction or request.form.get("stop_on_error")):
            break
    commit = is_transaction and not results[-1].is_error
    if len(results) < len(statements):
        results.append(Result("", f"Statements not run after the error: {len(statements) - len(results)}"))
    if has_session:
        end = _end_transaction(aws, params, commit=commit)
        if is_transaction:
            results.append(end)
    return results


def _end_transaction(aws: Aws, params: Document, *, commit: bool) -> Result:
    transaction = {name: value for name, value in params.items() if name != "database"}
    if not commit:
        with suppress(ConsoleError):  # the session may have ended already, which also rolls back
            aws.call("rds-data", "rollback_transaction", **transaction)
        return Result("ROLLBACK", "The transaction was rolled back.")
    try:
        aws.call("rds-data", "commit_transaction", **transaction)
    except ConsoleError as error:
        return Result("COMMIT", str(error), is_error=True)
    return Result("COMMIT", "The transaction was committed.")


def _run_statement(aws: Aws, params: Document, sql: str, cells_left: int) -> Result:
    try:
        response = aws.call("rds-data", "execute_statement", **params, sql=sql, includeResultMetadata=True)
    except ConsoleError as error:
        if isinstance(error, ApiError) and error.code == "UnsupportedResultException":
            return Result(
                sql, f"It ran, but its rows can't be shown or exported. {error.message}", note=NO_RESULT_NOTE
            )
        return Result(sql, str(error), is_error=True)
    if "records" not in response:
        return Result(sql, f"Success. Rows affected: {response['numberOfRecordsUpdated']:,}")
    columns = [column["label"] for column in response["columnMetadata"]]
    rows = [list(map(_field_text, record)) for record in response["records"]]
    shown_rows = min(len(rows), MAX_ROWS, cells_left // max(1, len(columns)))
    return Result(sql, f"Rows returned: {len(rows):,}", columns=columns, rows=rows, shown_rows=shown_rows)


def _field_text(field: Document) -> str | None:
    """Return a Data API Field as text, or None for NULL."""
    ((kind, value),) = field.items()
    if kind == "isNull":
        return None
    if kind == "blobValue":
        return f"\\x{value.hex()}"
    if kind == "arrayValue":  # the Data API refuses arrays of several dimensions
        (value,) = value.values()
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
