"""Tests the AWS CLI plugin's handlers in this process. No connection is made, and no audit hook is installed."""

import os
import sys
from types import SimpleNamespace

import pytest

from aurora_lab.emulator.client import aws_cli
from support.fakes.script import patch_imports

LAB = "http://127.0.0.1:1"
REMOTE = "rds.invalid"


class Events(dict):
    register = register_last = dict.__setitem__


@pytest.fixture
def events():
    events = Events()
    aws_cli.awscli_initialize(events)
    return events


@pytest.mark.parametrize(
    ("environ", "option", "is_cleared", "is_confined"),
    [
        ({"AWS_ENDPOINT_URL": LAB, "AWS_ENDPOINT_URL_S3": "", "OTHER": f"//{REMOTE}"}, None, True, True),
        ({"AWS_ENDPOINT_URL": LAB, "AWS_ENDPOINT_URL_S3": f"//{REMOTE}"}, None, True, False),
        ({"AWS_ENDPOINT_URL": ""}, None, True, False),
        ({"AWS_ENDPOINT_URL": LAB}, LAB, False, False),
        ({}, None, False, False),
    ],
)
def test_cli_is_confined_only_in_a_lab_shell_without_an_endpoint_option(
    *, events, monkeypatch, environ, option, is_cleared, is_confined
):
    hooks = []
    patch_imports(monkeypatch, aws_cli, os, environ=environ)
    patch_imports(monkeypatch, aws_cli, sys, addaudithook=hooks.append)
    events["session-initialized"](parsed_args=SimpleNamespace(endpoint_url=option), session=None)
    parsed = SimpleNamespace(endpoint_url="the override")
    if handler := events.get("before-building-argument-table-parser"):
        handler(parsed_globals=parsed, args=[])
    assert parsed.endpoint_url == (None if is_cleared else "the override")
    assert hooks == [aws_cli.block_remote_hosts] * is_confined


@pytest.mark.parametrize(
    "event", ["socket.getaddrinfo", "socket.gethostbyname", "socket.connect", "socket.sendto"]
)
def test_hook_refuses_only_other_machines(event):
    def audit(host):
        aws_cli.block_remote_hosts(event, (host, 1) if "get" in event else ("socket", (host, 1)))

    for host in ("localhost", b"localhost", "127.0.0.9", "::1", "", None):
        audit(host)
    aws_cli.block_remote_hosts("socket.connect", ("socket", "a/unix/socket"))
    for host in (REMOTE, "192.0.2.1", b"\xff"):
        with pytest.raises(aws_cli.RemoteHostError) as raised:
            audit(host)
        assert str(raised.value).startswith(f"{host} is not in the lab")


@pytest.mark.parametrize(
    ("name", "expires_in"),
    [("generate-db-connect-admin-auth-token", None), ("generate-db-connect-auth-token", 60)],
)
def test_dsql_gets_the_token_commands_of_version_2(events, monkeypatch, capsys, name, expires_in):
    class BasicCommand:
        def __init__(self, session):
            self._session = session

    def create_client(service, region_name):
        def generate(hostname, ExpiresIn):
            return f"{service} {region_name} {hostname} {ExpiresIn}"

        return SimpleNamespace(**{name.replace("-", "_"): generate})

    # Importing the real AWS CLI would replace this process's botocore.
    monkeypatch.setitem(
        sys.modules, "awscli.customizations.commands", SimpleNamespace(BasicCommand=BasicCommand)
    )
    table = {}
    events["building-command-table.dsql"](
        command_table=table, session=SimpleNamespace(create_client=create_client)
    )
    command = table[name]
    defaults = {option["name"]: option.get("default") for option in command.ARG_TABLE}
    arguments = SimpleNamespace(hostname="host", expires_in=expires_in or defaults["expires-in"])
    assert command._run_main(arguments, SimpleNamespace(region="eu-west-1")) == 0
    assert capsys.readouterr().out == f"dsql eu-west-1 host {expires_in or 900}\n"
    assert [option["name"] for option in command.ARG_TABLE if option.get("required")] == ["hostname"]
    assert ("as admin" in command.DESCRIPTION) == ("admin" in name)
