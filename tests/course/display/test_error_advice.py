"""Tests that each of a beginner's errors gets its own advice, and that other errors get none."""

from __future__ import annotations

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
    assert describe_error(ValueError("no"), source) == "It stopped with `ValueError`. The message is “no”"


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
