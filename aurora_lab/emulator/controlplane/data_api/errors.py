"""The errors of the Data API, with AWS's codes and messages."""

lazy import psycopg

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error

SERVICE = "rds-data"
RESULT_TOO_LARGE_MESSAGE = "The result exceeds the size limit 1 MB."


def validation_error(message: str) -> AwsError:
    """Return the error for a request that is rejected before any SQL runs."""
    return AwsError("ValidationException", message)


def bad_request_error(message: str) -> AwsError:
    """Return the error for an invalid request, in the cases where AWS still uses the older error code."""
    return aws_error("BadRequestException", message, SERVICE)


def database_error(message: str) -> AwsError:
    return aws_error("DatabaseErrorException", message, SERVICE)


def unsupported_result_error(message: str) -> AwsError:
    """Return the error for a statement that has run, but whose result can't be sent."""
    return aws_error("UnsupportedResultException", message, SERVICE)


def statement_timeout_error(message: str = "Request timed out") -> AwsError:
    return aws_error("StatementTimeoutException", message, SERVICE, dbConnectionId=0)


def translate_postgresql_error(error: psycopg.Error) -> AwsError:
    """Convert a PostgreSQL error to the API's, with the hint, position and SQLSTATE that clients match on."""
    if isinstance(error, psycopg.errors.QueryCanceled):
        return statement_timeout_error(error.diag.message_primary or "")
    diagnostic = error.diag
    parts = [
        f"{diagnostic.severity}: {diagnostic.message_primary}"
        if diagnostic.message_primary
        else str(error).strip()
    ]
    parts += [f"Hint: {diagnostic.message_hint}"] if diagnostic.message_hint else []
    parts += [f"Position: {diagnostic.statement_position}"] if diagnostic.statement_position else []
    parts += [f"SQLState: {error.sqlstate}"] if error.sqlstate else []
    return database_error("; ".join(parts))
