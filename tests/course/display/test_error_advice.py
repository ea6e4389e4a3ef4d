"""Tests that each of a beginner's errors gets its own advice, and that other errors get none."""

from subprocess import CalledProcessError

import psycopg
import pytest
from botocore.exceptions import ClientError, WaiterError
from IPython.core.error import UsageError

from aurora_lab.course.display.error_advice import (
    advise,
    describe_error,
    is_already_exists_error,
    may_be_outage,
)
from aurora_lab.course.places import find_places
from support.course.lesson_sources import load_source

CELLS = [
    "import boto3\nfrom aurora_lab import lab\nadd, remove = shop.add, shop.remove",
    "def watch():\n    pass",
]


def error_of(source: str) -> Exception:
    with pytest.raises((NameError, SyntaxError)) as raised:
        exec(source, {})
    return raised.value


@pytest.mark.parametrize("name", ["boto3", "lab", "remove", "watch"])
def test_name_that_another_cell_defines_gets_advice_for_state_of_kernel(name: str) -> None:
    assert "from aurora_lab import lab" in repr(advise(error_of(name), name, CELLS, has_lab=False))
    assert f"The cell that defines `{name}` hasn't run" in repr(
        advise(error_of(name), name, CELLS, has_lab=True)
    )


@pytest.mark.parametrize("source", ["remov", "shop", "x = x + 1", "psql = = 1", "1 +"])
def test_typo_gets_no_advice(source: str) -> None:
    assert advise(error_of(source), source, [*CELLS, source], has_lab=True) is None


@pytest.mark.parametrize("source", ["aws rds describe-db-clusters", 'rows = psql -h "$WRITER" -c "select 1"'])
def test_shell_command_in_python_cell_is_recognized(source: str) -> None:
    assert "is a shell command, but this cell is Python" in repr(
        advise(error_of(source), source, CELLS, has_lab=True)
    )


def test_bash_magic_below_first_line_is_recognized() -> None:
    card = advise(
        UsageError("Line magic function `%%bash` not found."), "# mine\n%%bash\nls", CELLS, has_lab=True
    )
    assert "only works as the first line" in repr(card)


def test_python_in_script_is_blamed_only_if_shell_could_not_run_it() -> None:
    script = b"python - <<END\nimport boto3\nEND\naws rds describe-db-clusters"
    for code in (2, 254):
        assert f"exit code {code}" in describe_error(CalledProcessError(code, script))
    assert "`import boto3` is Python" in describe_error(CalledProcessError(127, b"import boto3"))


@pytest.mark.parametrize(
    ("source", "cause"),
    [
        ("dict(DBInstanceIdentifier=first-1)", 'write `"first-1"`'),
        ("dict(\n    DBInstanceClass=db.t4g.medium,\n)", 'write `"db.t4g.medium"`'),
        ("dict(AvailabilityZone=us-west-2a)", 'write `"us-west-2a"`'),
        ("dict(host=remove)", "The cell that defines `remove` hasn't run"),
        ('# Your answer goes here.\nfor i in $(seq 16); do\n  psql -h "$READER"\ndone', "is a shell command"),
        ("psql -h \"$WRITER\" <<'SQL'\nselect 'it''s;\nSQL", "is a shell command"),
        ("export HOST=x", "is a shell command"),
    ],
)
def test_certain_cause_is_below_the_cell_and_on_the_card(source, cause):
    error = error_of(source)
    assert cause in describe_error(error, source, CELLS)
    assert cause in " ".join(repr(advise(error, source, CELLS, has_lab=True)).split())


def test_single_quotes_inside_single_quotes_are_blamed_only_if_the_script_failed():
    nested = "psql -c 'insert into t values ('Ada')'"
    assert "removed the quotes around `Ada`" in describe_error(CalledProcessError(1, nested.encode()))
    assert describe_error(None, f"%%bash\n{nested}") == ""
    for script in (
        b"psql -c 'select 1' -c 'select 2'",
        b"psql -c 'select '$N''",
        b"psql -c \"select 'Ada'\"",
    ):
        assert "exit code 1" in describe_error(CalledProcessError(1, script))


def test_double_quotes_inside_double_quotes_are_recognized():
    script = b'psql -c "insert into books values ("After the failover", 2026)"'
    assert "`'After the failover'`" in describe_error(CalledProcessError(2, script))
    assert "exit code 2" in describe_error(CalledProcessError(2, b'psql -c "select 1" -d "books"'))


def test_query_without_host_is_recognized():
    assert "takes the host first" in describe_error(TypeError(), 'lab.query("select a, b from t")')
    assert "takes the host first" not in describe_error(TypeError(), 'lab.query(host, "select 1") + 1')


def test_shell_variable_in_python_is_blamed_only_if_the_error_quotes_it(monkeypatch):
    monkeypatch.setenv("WRITER", "library")
    source = 'lab.query("$WRITER", "select 1")'
    error = psycopg.OperationalError('server certificate does not match host name "$WRITER"')
    assert 'write `os.environ["WRITER"]`' in describe_error(error, source)
    assert describe_error(ValueError("no"), source) == "Failed with `ValueError`. The error says “no”"


@pytest.mark.parametrize("line", ['HOST = "$READER"', 'HOST= "$READER"', "  HOST =x", "export HOST = x"])
def test_spaces_in_shell_assignment_are_named_even_if_the_last_command_works(line):
    script = f'{line}\npsql -h "$HOST"'
    assert "didn't set `HOST`" in describe_error(CalledProcessError(2, script.encode()))
    assert "didn't set `HOST`" in describe_error(None, f"%%bash\n{script}")
    assert "didn't set `HOST`" in repr(advise(None, f"%%bash\n{script}", [], has_lab=True))


@pytest.mark.parametrize(
    "script",
    [
        "psql <<'SQL'\nupdate books set\nyear = 1922;\nSQL",
        'psql -c "update books set\nyear = 1922"',
        '# it\'s\nHOST="$READER"\nPGPASSWORD= psql\necho ====',
        "test \\\n  a = b",
    ],
)
def test_equals_sign_that_is_no_assignment_gets_no_advice(script):
    assert describe_error(None, f"%%bash\n{script}") == ""


@pytest.mark.parametrize(
    ("script", "cause"),
    [
        ("aws rds describe-db-clusters \\ \n  --output text", "a space after a `\\`"),
        ("aws rds describe-db-clusters\n  --output text", "End the line above it with `\\`"),
        ('psql -h WRITER -c "select 1"', 'Write `"$WRITER"`'),
        ('HOST=$READER\npsql -h "HOST"', 'Write `"$HOST"`'),
        ("TOKEN=$(date) &&\nPGPASSWORD=TOKEN psql", 'Write `"$TOKEN"`'),
        ("psql -h '$WRITER'", "In single quotes"),
        ('psql -c "select aurora_db_instance_identifier"', "`aurora_db_instance_identifier()`"),
        ("PGOPTIONS='-c work_mem = 4MB' psql", "`-c work_mem=...`"),
    ],
)
def test_slip_in_a_script_is_named_whatever_the_exit_code(monkeypatch, script, cause):
    monkeypatch.setenv("WRITER", "library")
    assert cause in describe_error(CalledProcessError(2, script.encode()))
    assert cause in describe_error(None, f"%%bash\n{script}")


@pytest.mark.parametrize(
    "script",
    [
        "aws rds create-db-cluster-endpoint \\\n  --endpoint-type READER",
        "# psql -h READER \\ \npsql -U ADMIN",
        "psql <<SQL\n--a comment\nselect 1, pg_is_in_recovery () order by 1, pg_is_in_recovery\nSQL",
        'psql -c "update books set year = 1922"',
    ],
)
def test_script_that_only_resembles_a_slip_gets_no_advice(monkeypatch, script):
    monkeypatch.setenv("READER", "library")
    assert describe_error(None, f"%%bash\n{script}") == ""


@pytest.mark.parametrize("lesson", find_places().lesson_numbers())
def test_no_cell_of_a_solved_lesson_gets_advice(monkeypatch, lesson):
    for name in ("WRITER", "READER"):
        monkeypatch.setenv(name, "library")
    cells = [cell for cell in load_source(lesson).cells if cell.kind == "code"]
    assert {describe_error(None, cell.source) for cell in cells} == {""}


@pytest.mark.parametrize(
    ("sqlstate", "message", "cause"),
    [
        ("42703", 'column "pg_is_in_recovery" does not exist', "`pg_is_in_recovery()`"),
        ("42P01", 'relation "aurora_replica_status" does not exist', "`aurora_replica_status()`"),
        ("42703", 'column "Ada" does not exist\nLINE 1: insert into t values ("Ada")', "write `'Ada'`"),
        ("42883", "operator does not exist: integer == integer", "compares with `=`"),
        ("42601", 'syntax error at or near ".."', "still in the SQL"),
        ("42703", 'column "nme" does not exist\nLINE 1: select nme\n    ^', '“column "nme" does not exist”'),
    ],
)
def test_slip_in_sql_is_named_by_its_sqlstate(sqlstate, message, cause):
    assert cause in describe_error(psycopg.errors.lookup(sqlstate)(message), 'lab.query(host, "...")')


def test_spaces_in_connection_options_are_named_although_the_cell_catches_the_error():
    assert "no spaces" in describe_error(None, 'options = "-c default_transaction_read_only = on"')
    assert describe_error(None, 'options = "-c default_transaction_read_only=on"') == ""


def test_message_that_is_in_view_is_not_repeated():
    assert "no such shop" not in describe_error(ValueError("no such shop"), is_in_view=True)


def aws_error(code):
    return ClientError({"Error": {"Code": code}}, "Call")


@pytest.mark.parametrize(
    ("error", "is_outage", "exists"),
    [
        (aws_error("ServiceUnavailable"), True, False),
        (aws_error("InvalidDBClusterStateFault"), True, False),
        (WaiterError("DBInstanceAvailable", "Max attempts exceeded", {}), True, False),
        (psycopg.errors.ConnectionTimeout(), True, False),
        (TimeoutError(), True, False),
        (KeyboardInterrupt(), True, False),
        (aws_error("DBClusterAlreadyExistsFault"), False, True),
        (aws_error("DBInstanceAlreadyExists"), False, True),
        (aws_error("InvalidGroup.Duplicate"), False, True),
        (psycopg.errors.DuplicateTable(), False, True),
        (aws_error("InvalidParameterValue"), False, False),
        (psycopg.errors.SyntaxError(), False, False),
        (FileNotFoundError(), False, False),
        (NameError(), False, False),
    ],
)
def test_errors_are_classified_by_type_and_code(error, is_outage, exists):
    assert (may_be_outage(error), is_already_exists_error(error)) == (is_outage, exists)
