"""Tests that helpers show their AWS calls in a notebook, and only there."""

import sys

import pytest
from botocore.stub import Stubber

from aurora_lab.course.scenarios import shown_calls
from support.fakes.script import patch_imports


def call_api() -> None:
    rds = shown_calls.create_client("rds", "us-west-2")
    with Stubber(rds) as stubber:
        stubber.add_response("describe_db_clusters", {})
        stubber.add_response("modify_db_cluster", {})
        rds.describe_db_clusters()
        rds.modify_db_cluster(DBClusterIdentifier="shop", MasterUserPassword="a-long-secret")


def test_notebook_shows_changes_without_passwords(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    patch_imports(monkeypatch, shown_calls, ipython_shell=object)
    call_api()
    assert (
        capsys.readouterr().out
        == '→ rds.modify_db_cluster(DBClusterIdentifier="shop", MasterUserPassword=...)\n'
    )


def test_program_outside_a_notebook_prints_nothing(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delitem(sys.modules, "IPython", raising=False)
    call_api()
    assert not capsys.readouterr().out


def test_long_call_is_wrapped_and_stays_valid_python() -> None:
    params = {f"Parameter{index}": [{"Name": 'a "b"', "On": True}] for index in range(6)}
    text = shown_calls.format_call("application-autoscaling", "put", params)
    assert max(map(len, text.splitlines())) <= shown_calls.MAX_LINE_LENGTH
    assert eval(text.replace("application_autoscaling.put", "dict")) == params
