"""What the DSQL relay reads in a statement."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aurora_lab.emulator.controlplane.dsql.locking_reads import parse_locking_query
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
def test_what_a_statement_is_and_writes(sql: str, kinds: str, targets: str) -> None:
    found = split_statements(sql)
    assert [each.kind for each in found] == [StatementKind(kind) for kind in kinds.split()]
    assert [".".join(name) for each in found for name in each.written_tables] == targets.split()


def test_only_the_names_of_private_copies_are_rewritten() -> None:
    (statement,) = split_statements("""SELECT shop.item.id, 'shop.item', "shop".other FROM shop . item""")
    rewritten = """SELECT pg_temp.item.id, 'shop.item', "shop".other FROM pg_temp . item"""
    assert statement.redirect_to_temp_schema([("shop", "item")]) == rewritten


@settings(deadline=None)  # other tests take the processors
@given(
    st.text(alphabet="aE'\"$;/*-(). \n\\1xbegin")
    | st.lists(
        st.sampled_from(
            ["select", "from", "only", "where", "for", "update", "(", ")", ".", ",", "=", "a", "b", "'c'"]
        )
    ).map(" ".join)
)
def test_any_text_can_be_read(sql: str) -> None:
    ends = 0
    for token in tokenize_sql(sql):
        assert ends <= token.start < token.end <= len(sql)
        ends = token.end
    for statement in split_statements(sql):
        assert statement.text in sql
        assert statement.redirect_to_temp_schema([]) == statement.text
        try:
            validate_statement(statement)
            if statement.kind is StatementKind.LOCK:
                parse_locking_query(statement)
        except RefusedError as error:
            assert len(error.sqlstate) == 5


ONE_ROW = [
    ("SELECT * FROM account WHERE id = 1 AND balance > 5 FOR UPDATE", ("account",)),
    ("SELECT a.* FROM public.account AS a WHERE (1 = a.id) LIMIT 1 FOR NO KEY UPDATE", ("public", "account")),
    (
        'SELECT sum(n) FROM (SELECT n FROM "Place" WHERE n = 1 + 1 AND id = $1 FOR SHARE) p, account',
        ("Place",),
    ),
]
CONDITIONS = [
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


@pytest.mark.parametrize(("query", "table"), ONE_ROW)
def test_for_update_takes_a_row_by_its_key(query: str, table: tuple[str, ...]) -> None:
    asked = parse_locking_query(split_statements(query)[0])
    assert asked.table == table
    asked.require_full_key(["id"])


@pytest.mark.parametrize("condition", CONDITIONS)
def test_for_update_takes_nothing_but_the_whole_key(condition: str) -> None:
    where = f"WHERE {condition}" if condition else ""
    with pytest.raises(RefusedError, match="equality predicates on the key"):
        parse_locking_query(
            split_statements(f"SELECT * FROM account {where} FOR UPDATE")[0]
        ).require_full_key(["id"])


@pytest.mark.parametrize(
    "source", ["account, place", "account JOIN place ON id = seat", "(VALUES (1)) AS v (id)"]
)
def test_for_update_takes_one_table(source: str) -> None:
    with pytest.raises(RefusedError, match="on a single table"):
        parse_locking_query(split_statements(f"SELECT * FROM {source} WHERE id = 1 FOR UPDATE")[0])
