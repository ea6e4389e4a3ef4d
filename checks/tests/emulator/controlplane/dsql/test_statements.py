"""Splitting, classifying and rewriting DSQL statements, and parsing SELECT FOR UPDATE."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aurora_lab.emulator.controlplane.dsql.locking_reads import parse_locking_query
from aurora_lab.emulator.controlplane.dsql.restrictions import validate_statement
from aurora_lab.emulator.controlplane.dsql.statements import StatementKind, split_statements
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import tokenize_sql

FULL_KEY_QUERIES = [
    ("SELECT * FROM account WHERE id = 1 AND balance > 5 FOR UPDATE", ("account",)),
    ("SELECT a.* FROM public.account AS a WHERE (1 = a.id) LIMIT 1 FOR NO KEY UPDATE", ("public", "account")),
    (
        'SELECT sum(n) FROM (SELECT n FROM "Place" WHERE n = 1 + 1 AND id = $1 FOR SHARE) p, account',
        ("Place",),
    ),
]
NON_KEY_CONDITIONS = [
    "",
    "id > 1",
    "id IN (1)",
    "id = 1 OR id = 2",
    "(id = 1 OR id = 2)",
    "id = ANY ('{1}')",
    "n = 1",
    "NOT id = 1",
    "n + id = 1",
]


@pytest.mark.parametrize(
    ("sql", "kinds", "targets"),
    [
        ("SELECT ';' /* ; /* ; */ ; */, $$;$$, $a$ ; $$ $a$, E'\\';' -- ;\n; BEGIN;", "other begin", ""),
        ('UPDATE ONLY "My;T" SET x = 1', "write", "My;T"),
        ("INSERT INTO a.b VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 1", "write", "a.b"),
        ("WITH gone AS (DELETE FROM a RETURNING *) INSERT INTO b SELECT * FROM gone", "write", "a b"),
        ("MERGE INTO a USING b ON a.id = b.id WHEN MATCHED THEN UPDATE SET n = 1", "write", "a"),
        ("SELECT substring(x FOR 3) FROM a; SELECT * FROM a FOR NO KEY UPDATE", "other lock", ""),
        ("COPY a FROM STDIN; COPY a TO STDOUT", "write other", "a"),
        ("CREATE TABLE a (b int REFERENCES c ON UPDATE CASCADE)", "definition", ""),
        ("start transaction; END; abort", "begin commit rollback", ""),
        (" ;; -- nothing", "", ""),
    ],
)
def test_split_statements_finds_kind_and_written_tables(sql: str, kinds: str, targets: str) -> None:
    statements = split_statements(sql)
    assert [statement.kind for statement in statements] == [StatementKind(kind) for kind in kinds.split()]
    assert [
        ".".join(name) for statement in statements for name in statement.written_tables
    ] == targets.split()


def test_redirect_to_temp_schema_rewrites_only_given_tables() -> None:
    (statement,) = split_statements("""SELECT shop.item.id, 'shop.item', "shop".other FROM shop . item""")
    rewritten = """SELECT pg_temp.item.id, 'shop.item', "shop".other FROM pg_temp . item"""
    assert statement.redirect_to_temp_schema([("shop", "item")]) == rewritten


@settings(deadline=None)  # Parallel tests compete for the CPU.
@given(
    st.text(alphabet="aE'\"$;/*-(). \n\\1xbegin")
    | st.lists(
        st.sampled_from(
            ["select", "from", "only", "where", "for", "update", "(", ")", ".", ",", "=", "a", "b", "'c'"]
        )
    ).map(" ".join)
)
def test_arbitrary_text_is_tokenized_and_parsed_without_crash(sql: str) -> None:
    previous_end = 0
    for token in tokenize_sql(sql):
        assert previous_end <= token.start < token.end <= len(sql)
        previous_end = token.end
    for statement in split_statements(sql):
        assert statement.text in sql
        assert statement.redirect_to_temp_schema([]) == statement.text
        try:
            validate_statement(statement)
            if statement.kind is StatementKind.LOCK:
                parse_locking_query(statement)
        except RefusedError as error:
            assert len(error.sqlstate) == 5


@pytest.mark.parametrize(("query", "table"), FULL_KEY_QUERIES)
def test_for_update_accepts_equality_on_full_key(query: str, table: tuple[str, ...]) -> None:
    locking_query = parse_locking_query(split_statements(query)[0])
    assert locking_query.table == table
    locking_query.require_full_key(["id"])


@pytest.mark.parametrize("condition", NON_KEY_CONDITIONS)
def test_for_update_rejects_condition_without_key_equality(condition: str) -> None:
    where = f"WHERE {condition}" if condition else ""
    with pytest.raises(RefusedError, match="equality predicates on the key"):
        parse_locking_query(
            split_statements(f"SELECT * FROM account {where} FOR UPDATE")[0]
        ).require_full_key(["id"])


@pytest.mark.parametrize(
    "source", ["account, place", "account JOIN place ON id = seat", "(VALUES (1)) AS v (id)"]
)
def test_for_update_rejects_joins_and_values_lists(source: str) -> None:
    with pytest.raises(RefusedError, match="on a single table"):
        parse_locking_query(split_statements(f"SELECT * FROM {source} WHERE id = 1 FOR UPDATE")[0])
