"""Rejects unsupported statements, with DSQL's messages where known (FACTS 10.7, 10.9, 10.20 to 10.22, 10.38)."""

import re

from aurora_lab.emulator.controlplane.dsql.statements import Statement, StatementKind, split_statements
from aurora_lab.emulator.controlplane.dsql.tables import validate_alter_table, validate_create_table
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError

FEATURE_NOT_SUPPORTED = "0A000"
NOT_IMPLEMENTED_SUFFIX = "is not implemented by this local Aurora region."
MIN_SEQUENCE_CACHE = 65536
READ_ONLY_SCHEMAS = frozenset({"sys", "pg_catalog", "information_schema"})

_UNSUPPORTED_STATEMENTS: tuple[tuple[str, ...], ...] = (
    (r"truncate\b", "unsupported statement: Truncate", "Use DELETE FROM, at most 3,000 rows at a time."),
    (
        r"(savepoint|release|rollback( work| transaction)? to)\b",
        f"SAVEPOINT {NOT_IMPLEMENTED_SUFFIX}",
        "Commit more often, or retry the whole transaction.",
    ),
    (r"prepare transaction|(commit|rollback) prepared", "unsupported transaction statement: PREPARE"),
    (r"(commit|rollback|end|abort)\b.*\band chain", "unsupported transaction statement: AND CHAIN"),
    (r"create( global| local)? (temp|temporary) ", "TEMPORARY or TEMP table not supported for CREATE TABLE"),
    (r"create unlogged ", "UNLOGGED table not supported for CREATE TABLE"),
    (r"(create|alter) extension", "unsupported statement: CreateExtension"),
    (r"create( or replace)?( constraint| event)? trigger", f"CREATE TRIGGER {NOT_IMPLEMENTED_SUFFIX}"),
    (r"create( or replace)? procedure", f"CREATE PROCEDURE {NOT_IMPLEMENTED_SUFFIX}"),
    (r"create( or replace)? rule", "CREATE RULE not supported"),
    (r"do\b", f"DO with language plpgsql {NOT_IMPLEMENTED_SUFFIX}"),
    (r"(create|alter) type", "CREATE TYPE not supported", "Use text with a CHECK constraint."),
    (
        r"create materialized|create table [^(]* as\b|select\b.* into\b",
        "unsupported statement: CreateTableAs",
        "CREATE TABLE first, then INSERT … SELECT.",
    ),
    (
        r"create (database|tablespace)",
        "CREATE DATABASE not supported",
        "A cluster has only one database: postgres.",
    ),
    (r"drop database", "DROP DATABASE not supported", "A cluster has only one database: postgres."),
    (r"(create|alter) policy|alter table .* row level security", "unsupported statement: CreatePolicy"),
    (r"create table .* partition (by|of)\b", "PARTITION BY clause not supported"),
    (r"drop type\b", "unsupported object in DROP statement"),
    (r"(with .* \) )?merge into\b", "unsupported statement type: MERGE", "Use INSERT … ON CONFLICT."),
    (r".* tablesample \w+ \(", "TABLESAMPLE clause not supported"),
    (r"create( unique)? index( async)? concurrently\b", "CONCURRENTLY not supported for CREATE INDEX"),
    (r"create( unique)? index async .* (asc|desc)\b", "specifying sort order not supported for index keys"),
    (r"create( unique)? index async .*[^,(] \w+_ops [,)]", "opclass not supported for index keys"),
    (r"create table .* inherits \(", "INHERITS clause not supported"),
    (r"create( unique)? index async .* using (?!btree)", "USING not supported for CREATE INDEX"),
    (
        r"create( unique)? index (?!async)",
        "unsupported mode. please use CREATE INDEX ASYNC.",
        "CREATE INDEX ASYNC returns a job_id; sys.jobs shows the job's status.",
    ),
    (r"(set|reset)( local| session)? (role|session authorization)\b", "unsupported statement: SetRole"),
    (r"(listen|unlisten|notify)\b", "unsupported statement: Listen"),
    (
        r"(vacuum|cluster|reindex|checkpoint)\b",
        "unsupported VACUUM statement",
        "DSQL doesn't need VACUUM, CLUSTER, REINDEX or CHECKPOINT.",
    ),
    (r"lock\b", "unsupported statement: Lock", "DSQL has no locks: conflicts are detected at COMMIT."),
    (r"alter system\b", f"ALTER SYSTEM {NOT_IMPLEMENTED_SUFFIX}"),
    (r"(create|alter|drop) statistics\b", f"CREATE STATISTICS {NOT_IMPLEMENTED_SUFFIX}"),
    (r"(load|security|import|refresh|reassign)\b", "unsupported statement"),
)
"""Each entry has a pattern for the start of a statement, the error message, and an optional hint."""
_BODY_QUOTES = re.compile(r"^[eE]?'|^\$\w*\$|'$|\$\w*\$$")
_UNSUPPORTED_ISOLATION = re.compile(r"isolation level (read committed|read uncommitted|serializable)")
_SET_TRANSACTION = re.compile(
    r"set (?:local |session )?(transaction|session characteristics|(?:default_)?transaction_isolation)\b"
)
_MISSING_TYPES = "box|circle|line|lseg|path|point|polygon|money|tsquery|tsvector|xml"
_MISSING_TYPE_USE = re.compile(rf": : ({_MISSING_TYPES})\b|(?:select|[,(=]) ({_MISSING_TYPES}) \(")
_MISSING_FUNCTION = re.compile(r"\b(pg_(?:try_)?advisory_\w+|\w*to_ts(?:vector|query)) \(")
_SERIAL_COLUMN = re.compile(
    r"(?:[(,]|add|add column|not exists) (?!column )\S+ ((?:big|small)?serial[248]?)\b"
)
_CREATABLE_OBJECTS = "table index view recursive schema sequence function role domain"
"""The object types that CREATE supports here."""
_CACHE_CLAUSE = re.compile(r"cache (?:= )?(\d+)")


def validate_statement(statement: Statement) -> None:
    """Raise RefusedError if DSQL, or this relay, doesn't support the statement."""
    text = " ".join(statement.words)
    for pattern, message, *hint in _UNSUPPORTED_STATEMENTS:
        if re.match(pattern, text):
            raise RefusedError(FEATURE_NOT_SUPPORTED, message, *hint)
    if statement.has_phrase("for", "share") or statement.has_phrase("for", "no", "key", "update"):
        raise RefusedError(
            FEATURE_NOT_SUPPORTED, "locking clauses other than FOR UPDATE/FOR KEY SHARE are not supported"
        )
    if level := _UNSUPPORTED_ISOLATION.search(text):
        raise _isolation_level_error(level[1])
    if setting := _SET_TRANSACTION.match(text):
        name = setting[1] if "_" in setting[1] else setting[1].upper()
        raise RefusedError(
            FEATURE_NOT_SUPPORTED,
            f'setting configuration parameter "{name}" not supported',
            "Every transaction is REPEATABLE READ. For one that only reads, use BEGIN READ ONLY.",
        )
    _validate_expressions(statement, text)
    if statement.kind is StatementKind.DDL:
        _validate_ddl(statement)
    if statement.words[:1] == ("prepare",) and statement.kind in (StatementKind.WRITE, StatementKind.LOCK):
        raise _not_implemented_error(
            "PREPARE of a statement that writes", "Let the driver prepare it, or run it without PREPARE."
        )
    for schema, *_ in (target for target in statement.written_tables if len(target) > 1):
        if schema in READ_ONLY_SCHEMAS:
            raise RefusedError("42501", f"permission denied for schema {schema}")


def _validate_expressions(statement: Statement, text: str) -> None:
    if call := _MISSING_FUNCTION.search(text):
        if "to_ts" not in call[1]:
            raise RefusedError(FEATURE_NOT_SUPPORTED, f"function {call[1]} not supported")
        argument = statement.tokens[statement.words.index(call[1]) + 2 :][:2]
        name = argument[0].value.strip("'") if argument and argument[-1].value == "," else "english"
        raise RefusedError("42704", f'text search configuration "{name}" does not exist')
    if use := _MISSING_TYPE_USE.search(text):
        raise RefusedError(FEATURE_NOT_SUPPORTED, f"datatype {use[1] or use[2]} not supported")


def _validate_ddl(statement: Statement) -> None:
    words = statement.words
    if words[0] == "create":
        object_type = next((word for word in words[1:] if word not in ("or", "replace", "unique")), "")
        if object_type and object_type not in _CREATABLE_OBJECTS.split():
            raise RefusedError(FEATURE_NOT_SUPPORTED, f"CREATE {object_type.upper()} not supported")
    if words[:2] == ("create", "table"):
        validate_create_table(statement)
    validate_alter_table(statement)
    defines_sequence = "sequence" in words[:2] and (words[0] == "create" or "cache" in words[3:])
    if defines_sequence or statement.has_phrase("as", "identity"):
        _validate_sequence_cache(statement)
    if "table" in words[:2] and (serial := _SERIAL_COLUMN.search(statement.outline(depth=1))):
        hint = "Use GENERATED BY DEFAULT AS IDENTITY (CACHE 1), or a UUID: gen_random_uuid()."
        raise RefusedError("42704", f'type "{serial[1]}" does not exist', hint)
    if "function" in words[:4] and words[0] == "create":
        _validate_create_function(statement)


def _validate_sequence_cache(statement: Statement) -> None:
    """Raise RefusedError if a sequence's cache size is missing or not allowed (FACTS 10.20)."""
    sizes = [int(size) for size in _CACHE_CLAUSE.findall(" ".join(statement.words))]
    if not sizes:
        feature = "IDENTITY" if statement.has_phrase("as", "identity") else "CREATE SEQUENCE"
        raise RefusedError(
            FEATURE_NOT_SUPPORTED,
            f"{feature} is not supported without an explicit cache size. "
            "please define CACHE greater than or equal to 65536 or equal to 1",
            "CACHE 1 generates numbers without large gaps; CACHE 65536 is faster.",
        )
    for size in sizes:
        if size != 1 and size < MIN_SEQUENCE_CACHE:
            raise RefusedError(
                "22023", f"CACHE ({size}) must be greater than or equal to {MIN_SEQUENCE_CACHE} or equal to 1"
            )


def _validate_create_function(statement: Statement) -> None:
    if language_position := next(
        (position for position, word in enumerate(statement.words) if word == "language"), None
    ):
        language = (
            statement.tokens[language_position + 1].value.strip("'").lower()
            if language_position + 1 < len(statement.tokens)
            else ""
        )
        if language == "plpgsql":
            raise _not_implemented_error(
                "CREATE FUNCTION with language plpgsql",
                "Write the function in SQL, or move its logic into your program.",
            )
        if language != "sql":
            raise RefusedError(
                FEATURE_NOT_SUPPORTED, f"CREATE FUNCTION with language {language} not supported"
            )
    bodies = [_BODY_QUOTES.sub("", token.value) for token in statement.tokens if token.kind == "string"]
    body_statements = [candidate for body in bodies for candidate in split_statements(body)]
    if statement.has_phrase("begin", "atomic"):
        raise _not_implemented_error("BEGIN ATOMIC", "Write the body as a string: AS $$ SELECT … $$.")
    if any(
        candidate.kind in (StatementKind.WRITE, StatementKind.LOCK)
        for candidate in [*body_statements, statement]
    ):
        raise _not_implemented_error("A function that writes", "Run the function's statements directly.")


def _isolation_level_error(name: str) -> RefusedError:
    return RefusedError(
        FEATURE_NOT_SUPPORTED,
        f"Unsupported isolation level: {name.upper()}",
        "DSQL supports only snapshot isolation, which PostgreSQL calls REPEATABLE READ.",
    )


def _not_implemented_error(feature: str, hint: str) -> RefusedError:
    """Return the error for a feature that DSQL has on AWS but not in this emulator."""
    return RefusedError(FEATURE_NOT_SUPPORTED, f"{feature} {NOT_IMPLEMENTED_SUFFIX}", hint)
