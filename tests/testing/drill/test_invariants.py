"""Tests `--check` on both engines. `test_retry_bugs.py` has whole drills with it."""

from contextlib import closing

import pytest

from aurora_lab.cli.drill import CLUSTER_PARAMETERS
from aurora_lab.testing.cluster import MYSQL, POSTGRESQL, temporary_cluster
from aurora_lab.testing.drill import invariants
from aurora_lab.testing.drill.outcome import CheckError, Limits, Outcome

FUNCTION_BODIES = {
    POSTGRESQL: "LANGUAGE sql AS 'DELETE FROM stock RETURNING 1'",
    MYSQL: "DETERMINISTIC BEGIN DELETE FROM stock; RETURN 1; END",
}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_file_may_have_comments_and_several_queries(tmp_path, encoding):
    file = tmp_path / "rules.sql"
    file.write_text("-- it's one; really\r\nselect 'é;--';\r\n/* ; */ SELECT 2; -- end", encoding=encoding)
    assert invariants.read_queries(str(file)) == ["select 'é;--'", "SELECT 2"]


def test_postgresql_file_may_have_hash_comments_between_its_queries():
    text = "# Ann's rules\nselect doc\n#>> '{a}' = 'b' from t;\n#two\nselect 2"
    assert invariants.read_queries(text) == ["select doc\n#>> '{a}' = 'b' from t", "select 2"]


TRICKY_QUERIES = {
    POSTGRESQL: [
        """select 1 where '{"a": 1}'::jsonb\n#>> '{a}'\n<> '1'""",
        "select 5\n# 3 = 6",
        r"select 'a\' <> E'\';'",
        "select $x$ ; $$ ' $x$ <> '%s'",
        'select /* /* ; */ \' ; */ true as "a;"""',
        "select true -- it's; true\n",
        "values (true)",
    ],
    MYSQL: [
        r"""select 'O\'Brien;' <> "\";" as `;'`""",
        "select 1 = 1 # it's; true\n",
        "select 5--3 = 8",
        "select 1 /*!80000 + 1 */ = 2",
        "(select /* /* */ 1 = 1)",
    ],
}


@pytest.mark.parametrize("engine", TRICKY_QUERIES)
def test_queries_are_split_and_left_unchanged(engine):
    queries = TRICKY_QUERIES[engine]
    assert invariants.read_queries(";".join(queries), engine) == [query.rstrip() for query in queries]


@pytest.mark.parametrize(
    ("engine", "text"),
    [
        (POSTGRESQL, "select 1; /* /* */ select 2"),
        (POSTGRESQL, "select $x$ a; select 2"),
        (POSTGRESQL, 'select "a; select 2'),
        (MYSQL, r"select 'a\'; select 2"),
        (MYSQL, "select `a; select 2"),
        (MYSQL, "select 1; /* select 2"),
    ],
)
def test_unclosed_quote_or_comment_drops_no_query(engine, text):
    with pytest.raises(ValueError, match=r"isn't closed|only SELECTs"):
        invariants.read_queries(text, engine)


@pytest.fixture(scope="module", params=[POSTGRESQL, MYSQL])
def cluster(request):
    options = {"engine": request.param, "parameters": CLUSTER_PARAMETERS[request.param], "sign_in": "secret"}
    with (
        temporary_cluster("drill", 0, database="app", **options) as cluster,
        closing(cluster.connect()) as session,
    ):
        session.cursor().execute("CREATE TABLE stock AS SELECT 1 AS id, -2 AS n UNION SELECT 2, 5")
        session.cursor().execute(f"CREATE FUNCTION wipe() RETURNS int {FUNCTION_BODIES[cluster.engine]}")
        yield cluster


@pytest.fixture
def verify(cluster, monkeypatch):
    def run(query, when="after fault 2 of cut"):
        outcome = Outcome("cut", "…")
        invariants.InvariantChecker(cluster, [query], Limits(gap=0)).verify(outcome, when)
        return "".join(outcome.violations).partition("it returned ")[2]

    monkeypatch.setattr(invariants, "MIN_WAIT_SECONDS", 0)
    return run


@pytest.mark.slow
def test_violation_shows_its_rows_or_values(verify):
    expected = {
        "select sum(n) = 3 and 'a' like '%' from stock": "",
        "select not exists (select * from stock where n = 0)": "",
        "select coalesce(sum(n) = 3, true) from stock": "",
        "select count(*) = 1 from stock group by id": "",
        "with t as (select sum(n) = 3 as ok from stock) select ok from t": "",
        "select * from stock where n = 0": "",
        "select id from stock where n < 0": "(id = 1).",
        "select 1 as one from stock where n < 0": "(one = 1).",
        "select count(*) as bad from stock where n < 0": "(bad = 1).",
        "select n > 0 from stock": "false.",
        "select n > 0 from stock where id = 9": "no row.",
        "select sum(n) = 0 from stock where id = 9": "NULL.",
        "select (select sum(n) as s from stock) = 4": "false; (select sum(n) as s from stock) gave (s = 3).",
    }
    assert {query: verify(query) for query in expected} == expected


@pytest.mark.slow
def test_server_agrees_that_the_tricky_queries_hold(verify, cluster):
    queries = invariants.read_queries(";".join(TRICKY_QUERIES[cluster.engine]), cluster.engine)
    assert [query for query in queries if verify(query)] == []


@pytest.mark.slow
def test_query_that_is_bad_or_writes_or_fails_without_a_fault_is_an_error(verify):
    for query, cause in {
        "select from from": "syntax",
        "select * from missing": "exist",
        "select wipe() = 1": "read.only",
        "select true; commit; delete from stock": "multiple commands|syntax",
        "with d as (delete from stock returning 1) select * from d": "the query must not|syntax",
        "select 1 = 2": "returned false",
    }.items():
        with pytest.raises(CheckError, match=f"(?i)before any fault.*({cause})"):
            verify(query, invariants.BEFORE_FAULTS)
    assert verify("select count(*) = 2 from stock") == ""


@pytest.mark.slow
@pytest.mark.parametrize("cluster", [MYSQL], indirect=True)
def test_mysql_login_needs_neither_tls_nor_the_servers_public_key(verify):
    assert verify("select plugin = 'mysql_native_password' from mysql.user where user = 'app'") == ""
