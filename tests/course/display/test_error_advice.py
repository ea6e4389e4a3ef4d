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
    assert "exit code 254" in describe_error(CalledProcessError(254, script))
    assert "`import boto3` is Python" in describe_error(CalledProcessError(127, b"import boto3"))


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
