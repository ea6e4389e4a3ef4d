"""Tests that the shown code passes each value on unchanged, when bash and Python run it."""

import json
import os
import sys
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from aurora_lab.console.code import render_code
from aurora_lab.console.steps import Call, LoginSecret, Password, Poll, Step, Variable, Wait
from support.commands import run_command

REGION = "us-west-2"
AWKWARD_TEXTS = ["it's", 'a "b"', "$HOME `id` $(id)", "a\nb", "a,b=c", "\\", "ü 😀", "{x}", "", "true", "1"]
SPECIAL_TEXTS = ["-x", "--region", "file://notes.txt", "a\rb", "a\x00b"]
PRINT_ARGUMENTS = "aws() { printf '%s\\0' \"$@\"; }\n"


def shell_arguments(step: Step, **variables: str) -> list[str]:
    script = PRINT_ARGUMENTS + render_code([step], REGION).cli
    return run_command(["bash", "-c", script], check=True, env=os.environ | variables).stdout.split("\0")[
        2:-1
    ]


def python_client(monkeypatch: pytest.MonkeyPatch, *steps: Step, **responses: Any) -> Mock:
    client = Mock(**{f"{name}.side_effect": values for name, values in responses.items()})
    monkeypatch.setitem(sys.modules, "boto3", Mock(client=lambda *_, **__: client))
    exec(render_code(steps, REGION).boto3, {})
    return client


def call(**params: Any) -> Call:
    return Call(REGION, "rds", "change", params)


@pytest.mark.parametrize("text", AWKWARD_TEXTS)
def test_text_is_one_shell_argument(text: str) -> None:
    assert shell_arguments(call(Description=text)) == ["--description", text]


@pytest.mark.parametrize("text", SPECIAL_TEXTS)
def test_text_that_the_cli_would_interpret_goes_through_json(text: str) -> None:
    option, value = shell_arguments(call(Description=text))
    assert (option, json.loads(value)) == ("--cli-input-json", {"Description": text})


@pytest.mark.parametrize("text", [*AWKWARD_TEXTS[:-2], *SPECIAL_TEXTS[:2], *SPECIAL_TEXTS[3:], "file:///x y"])
def test_text_in_a_structure_goes_through_json(text: str) -> None:
    tags = [{"Key": "a", "Value": text}]
    assert json.loads(shell_arguments(call(Tags=tags))[1]) == tags


def test_list_item_that_looks_like_a_file_goes_through_json() -> None:
    assert json.loads(shell_arguments(call(TagKeys=["file://notes.txt"]))[1]) == ["file://notes.txt"]


@pytest.mark.parametrize("text", AWKWARD_TEXTS + SPECIAL_TEXTS)
def test_text_is_a_python_literal(monkeypatch: pytest.MonkeyPatch, text: str) -> None:
    params = {"Description": text, "Tags": [{"Key": text}]}
    python_client(monkeypatch, call(**params)).change.assert_called_once_with(**params)


def test_simple_values_use_flags_and_shorthand() -> None:
    step = Call("eu-west-1", "rds", "change", {"MultiAZ": False, "Range": {"Min": 0.5}, "Ids": ["a", "b"]})
    assert shell_arguments(step) == [
        "--no-multi-az",
        "--range",
        "Min=0.5",
        "--ids",
        "a",
        "b",
        "--region",
        "eu-west-1",
    ]
    assert 'rds_eu_west_1 = boto3.client("rds", region_name="eu-west-1")' in render_code([step], REGION).boto3


def test_password_comes_from_its_variable(monkeypatch: pytest.MonkeyPatch) -> None:
    password, other = Password("typed-secret", "PGPASSWORD"), '-a"b\\c'
    step = call(MasterUserPassword=password, SecretString=LoginSecret("o'neil", password))
    assert "typed-secret" not in repr(render_code([step], REGION))
    secret = json.dumps({"username": "o'neil", "password": other})
    assert shell_arguments(step, PGPASSWORD=other) == [
        f"--master-user-password={other}",
        "--secret-string",
        secret,
    ]
    monkeypatch.setenv("PGPASSWORD", other)
    python_client(monkeypatch, step).change.assert_called_once_with(
        MasterUserPassword=other, SecretString=secret
    )


def test_generated_id_is_taken_from_the_response(monkeypatch: pytest.MonkeyPatch) -> None:
    create = Call(REGION, "ec2", "create", {}, ("Groups", 0, "Id"), "group_id")
    use = call(Rules=[{"Sources": [{"Id": Variable("sg-old", "group_id")}]}])
    rules = [{"Sources": [{"Id": "sg-new"}]}]
    assert (
        render_code([create], REGION).cli == "GROUP_ID=$(aws ec2 create --query 'Groups[0].Id' --output text)"
    )
    assert json.loads(shell_arguments(use, GROUP_ID="sg-new")[1]) == rules
    python_client(
        monkeypatch, create, use, create=[{"Groups": [{"Id": "sg-new"}]}]
    ).change.assert_called_once_with(Rules=rules)


def test_waits_continue_until_the_status_is_reached(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    poll = Poll(Call(REGION, "rds", "describe", {}), "Status", "stopped")
    stubs = "sleep() { echo slept; touch stopped; }; aws() { ls | grep . || echo stopping; }\n"
    assert (
        run_command(["bash", "-c", stubs + render_code([poll], REGION).cli], cwd=tmp_path).stdout == "slept\n"
    )
    monkeypatch.setitem(sys.modules, "time", Mock())
    wait = Wait(REGION, "db_cluster_available", {"DBClusterIdentifier": "shop"})
    client = python_client(monkeypatch, poll, wait, describe=[{"Status": "stopping"}, {"Status": "stopped"}])
    assert client.describe.call_count == 2
    client.get_waiter("db_cluster_available").wait.assert_called_once_with(DBClusterIdentifier="shop")
