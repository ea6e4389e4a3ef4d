"""Splitting, classifying, validating and rewriting DSQL statements."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aurora_lab.emulator.controlplane.dsql.restrictions import validate_statement
from aurora_lab.emulator.controlplane.dsql.statements import StatementKind, split_statements
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import tokenize_sql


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
        except RefusedError as error:
            assert len(error.sqlstate) == 5


@pytest.mark.parametrize("clause", ["FOR SHARE", "FOR NO KEY UPDATE"])
@pytest.mark.parametrize("query", ["SELECT * FROM a {}", "WITH b AS (SELECT * FROM a {}) DELETE FROM c"])
def test_unsupported_locking_clause_is_refused(query: str, clause: str) -> None:
    with pytest.raises(RefusedError, match="locking clauses other than FOR UPDATE/FOR KEY SHARE"):
        validate_statement(split_statements(query.format(clause))[0])
