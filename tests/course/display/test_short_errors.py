"""Tests that a notebook shows AWS and database errors with the failing line, without a library's traceback."""

import json
import sys

import pytest

from support.commands import run_command

pytestmark = pytest.mark.extended

SETUP_CELL = """
from botocore.exceptions import ClientError, ParamValidationError
import psycopg
from aurora_lab.course.display.short_errors import shorten_tracebacks

shorten_tracebacks()

def create(code):
    answer = {"Error": {"Code": code, "Message": "DB Cluster already exists"}}
    raise ClientError(answer, "CreateDBCluster")
"""
RUN_CELLS_SCRIPT = """
import json, sys
from IPython.core.interactiveshell import InteractiveShell
from IPython.utils.capture import capture_output
shell = InteractiveShell.instance()
shell.run_line_magic("colors", "nocolor")
shown = []
for cell in json.load(sys.stdin):
    with capture_output() as captured:
        shell.run_cell(cell, store_history=True)
    shown.append(captured.stdout)
print(json.dumps(shown))
"""


def run_cells(*cells: str) -> list[str]:
    """Run the cells in order in a new IPython process, and return the output of each."""
    result = run_command(
        [sys.executable, "-W", "ignore", "-c", RUN_CELLS_SCRIPT],
        input=json.dumps([SETUP_CELL, *cells]),
        check=True,
    )
    outputs: list[str] = json.loads(result.stdout.splitlines()[-1])
    assert outputs[0] == ""
    return [output.replace("\x1b[31m", "").replace("\x1b[0m", "").strip() for output in outputs[1:]]


def test_aws_error_shows_code_message_and_failing_line() -> None:
    (state_error,) = run_cells("x = 1\ncreate('InvalidDBClusterStateFault')")
    lines = state_error.splitlines()
    assert lines[0] == "InvalidDBClusterStateFault: DB Cluster already exists"
    assert lines[1] == "    line 2: create('InvalidDBClusterStateFault')"
    assert "raise ClientError" in lines[2]
    assert len(lines) == 3


def test_failed_shell_cell_shows_its_own_error_without_traceback() -> None:
    _, failed, python, other = run_cells(
        "from aurora_lab.course.display.error_advice import shorten_script_tracebacks\nshorten_script_tracebacks()",
        "%%bash\necho no such cluster\nexit 254",
        "%%bash\nrds.create_db_instance(Engine='aurora-postgresql')",
        "import subprocess\nsubprocess.run(['false'], check=True)",
    )
    assert failed.splitlines()[0] == "no such cluster"
    assert failed.splitlines()[1].startswith("Error: The last command failed with exit code 254.")
    assert len(failed.splitlines()) == 2
    assert "`rds.create_db_instance(Engine='aurora-postgresql')` is Python" in python
    assert "Traceback" in other


def test_psycopg_and_parameter_errors_show_no_library_frames() -> None:
    database, parameter, python_error = run_cells(
        "psycopg.connect('host=127.0.0.1 port=1 connect_timeout=2')",
        "import boto3\nboto3.client('rds', region_name='us-east-1').describe_db_clusters(Nonsense=1)",
        "1 / 0",
    )
    assert database.startswith("OperationalError: ")
    assert database.splitlines()[-1] == (
        "    line 1: psycopg.connect('host=127.0.0.1 port=1 connect_timeout=2')"
    )
    assert parameter.startswith("ParamValidationError: Parameter validation failed:")
    assert parameter.splitlines()[-1].startswith("    line 2: boto3.client")
    for text in (database, parameter):
        assert "site-packages" not in text
        assert len(text.splitlines()) < 8
    # Other errors keep IPython's usual traceback.
    assert "ZeroDivisionError: division by zero" in python_error
    assert "----> 1 1 / 0" in python_error


def test_mysql_error_shows_message_and_error_number() -> None:
    imported, refused = run_cells(
        "import pymysql\nshorten_tracebacks(pymysql.Error)",
        "raise pymysql.err.OperationalError(1045, \"Access denied for user 'teacher'\")",
    )
    assert imported == ""
    first, second = refused.splitlines()
    assert first == "OperationalError: Access denied for user 'teacher' (1045)"
    assert second.startswith("    line 1: raise pymysql")


def test_variable_name_in_quotes_is_named_as_the_cause_of_an_unknown_host() -> None:
    cell = """raise psycopg.OperationalError('server certificate does not match host name "writer"')"""
    unknown, _, quoted = run_cells(cell, "writer = 'shop.cluster-abc'", cell)
    assert "without quotes" not in unknown
    assert quoted.endswith("`writer` is the name of a variable. To use its value, write it without quotes.")
