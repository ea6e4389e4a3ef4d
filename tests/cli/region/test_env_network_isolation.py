"""Tests that commands in a lab shell don't contact other machines."""

import json
import os
import re
import sys
from pathlib import Path

import botocore.configloader
import botocore.session
import pytest

from aurora_lab.common.home import DUMMY_KEY, Home, RegionInfo
from aurora_lab.emulator.client.aws_cli import (
    RemoteHostError,
    block_remote_hosts,
    has_only_local_endpoints,
    is_local_host,
)
from aurora_lab.emulator.client.launchers import AWS_CLI_PLUGIN, configure_shell_clients
from support import ROOT, SCRIPTS_FOLDER, TESTS_FOLDER, marks
from support.commands import run_command

pytestmark = marks.isolated_cli

INFO = RegionInfo(1, 4566, "127.0.0.1", 5499, "token", "us-west-2", "embedded")


def unshare_command() -> list[str]:
    """Return the prefix that runs a program in an empty network namespace, or skip the test."""
    command = ["unshare", "--net"] if os.geteuid() == 0 else ["unshare", "--user", "--map-root-user", "--net"]
    try:
        result = run_command([*command, "true"], timeout=20)
    except OSError as error:
        pytest.skip(f"No network namespace can be made here: {error}")
    if result.returncode:
        pytest.skip(f"No network namespace can be made here: {result.stderr.strip()}")
    return command


@pytest.mark.slow
@pytest.mark.parametrize("version", ["1", "2"])
def test_lab_shell_commands_contact_no_remote_host(
    request: pytest.FixtureRequest, tmp_path: Path, version: str
) -> None:
    path = os.environ["PATH"]
    if version == "2":
        path += os.pathsep + str(Path(request.getfixturevalue("aws_cli_v2")).parent)
    script = SCRIPTS_FOLDER / "offline_commands.py"
    tests = os.pathsep.join(str(folder) for folder in (TESTS_FOLDER, ROOT))
    result = run_command(
        [*unshare_command(), sys.executable, script, tmp_path, version],
        env={**os.environ, "PYTHONPATH": tests, "PATH": path},
        timeout=200,
    )
    assert result.returncode == 0, result.stderr
    records = json.loads(result.stdout)
    remote_hosts = {
        command: hosts
        for command, record in records.items()
        if (hosts := [host for host in record["hosts"] if not is_local_host(host)])
    }
    assert remote_hosts == {}
    outputs = {command: record["output"] for command, record in records.items()}
    for command, output in outputs.items():
        assert not re.search("could not connect|failed to resolve|name resolution", output, re.IGNORECASE)
        if "--profile" in command:
            assert "The config profile (work) could not be found" in output
        if " rds " in command and "us-east-1" in command:
            assert "This lab is in us-west-2: specify that Region" in output, command
    assert ("aws: [ERROR]" in str(outputs)) == (version == "2")
    (token,) = (output for command, output in outputs.items() if "auth-token" in command)
    assert re.match(r"h\.dsql\.us-west-2\.on\.aws/\?Action=DbConnectAdmin&.*X-Amz-Expires=900&", token)
    (psql,) = (output for command, output in outputs.items() if command.startswith("psql"))
    assert "127.0.0.1" in psql
    assert "Connection refused" in psql


@pytest.mark.parametrize(
    ("event", "arguments", "blocked"),
    [
        ("socket.connect", (None, ("127.0.0.3", 80)), False),
        ("socket.connect", (None, "/tmp/a-socket"), False),
        ("socket.connect", (None, ("::1", 80, 0, 0)), False),
        ("socket.connect", (None, ("192.0.2.1", 443)), True),
        ("socket.getaddrinfo", ("localhost", 80, 0, 0, 0), False),
        ("socket.getaddrinfo", (None, 80, 0, 0, 0), False),
        ("socket.getaddrinfo", (b"db.example", 80, 0, 0, 0), True),
        ("open", ("db.example", "r", 0), False),
    ],
)
def test_audit_hook_blocks_only_remote_connects_and_lookups(
    event: str, arguments: tuple[object, ...], blocked: bool
) -> None:
    if blocked:
        with pytest.raises(RemoteHostError, match=r"is not in the lab.*--unset"):
            block_remote_hosts(event, arguments)
    else:
        block_remote_hosts(event, arguments)


def test_has_only_local_endpoints_is_false_if_remote_or_unset() -> None:
    lab = {"AWS_ENDPOINT_URL": "http://127.0.0.1:4566"}
    assert has_only_local_endpoints(lab)
    assert not has_only_local_endpoints({**lab, "AWS_ENDPOINT_URL_S3": "http://minio.example:9000"})
    assert not has_only_local_endpoints({})


@pytest.mark.parametrize(
    "before", ["", "[default]\noutput = table\n", "[plugins]\nmine = my.plugin\n\n[default]\noutput = table"]
)
def test_configure_shell_clients_preserves_aws_config_and_is_idempotent(tmp_path: Path, before: str) -> None:
    home = Home(tmp_path)
    file = Path(home.environment(INFO)["AWS_CONFIG_FILE"])
    file.write_text(before)
    configure_shell_clients(home, INFO, {})
    after = file.read_text()
    assert after.count(AWS_CLI_PLUGIN) == after.count("[plugins]") == after.count("[default]") == 1
    profile = botocore.session.Session(profile="default")
    profile.set_config_variable("config_file", str(file))
    assert profile.get_credentials().access_key == DUMMY_KEY
    assert [line for line in before.splitlines() if line not in after.splitlines()] == []
    configure_shell_clients(home, INFO, {})
    assert file.read_text() == after
    assert [path.name for path in tmp_path.glob("aws-config*")] == [file.name]


@pytest.mark.parametrize("module", ["aurora_lab.region.aws_cli", "aurora_lab.region.outside.aws_cli"])
def test_configure_shell_clients_replaces_plugin_entry_with_another_module(
    tmp_path: Path, module: str
) -> None:
    home = Home(tmp_path)
    file = Path(home.environment(INFO)["AWS_CONFIG_FILE"])
    file.write_text(f"[plugins]\n# Keeps version 1 of the AWS CLI in the lab.\naurora_lab = {module}\n")
    configure_shell_clients(home, INFO, {})
    assert botocore.configloader.load_config(file)["plugins"] == {"aurora_lab": AWS_CLI_PLUGIN}
