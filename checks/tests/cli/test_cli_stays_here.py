"""Nothing that is typed in a lab shell leaves this machine."""

from __future__ import annotations

import json
import os
import re
import sys
from pathlib import Path

import botocore.session
import pytest

from aurora_lab.emulator.client.aws_cli import (
    RemoteHostError,
    block_remote_hosts,
    has_only_local_endpoints,
    is_local_host,
)
from aurora_lab.emulator.client.launchers import AWS_CLI_PLUGIN, configure_shell_clients
from aurora_lab.emulator.controlplane.home import DUMMY_KEY, Home, RegionInfo
from support import SCRIPTS_FOLDER, TESTS_FOLDER, marks
from support.commands import run_command

pytestmark = marks.isolated_cli

INFO = RegionInfo(1, 4566, "127.0.0.1", 5499, "token", "us-west-2", "embedded")


def alone() -> list[str]:
    """What runs a program on a machine that has no network but itself; skips where the system does not let us."""
    maker = ["unshare", "--net"] if os.geteuid() == 0 else ["unshare", "--user", "--map-root-user", "--net"]
    try:
        tried = run_command([*maker, "true"], timeout=20)
    except OSError as error:
        pytest.skip(f"No network namespace can be made here: {error}")
    if tried.returncode:
        pytest.skip(f"No network namespace can be made here: {tried.stderr.strip()}")
    return maker


@pytest.mark.ci("long scenes")
@pytest.mark.parametrize("version", ["1", "2"])
def test_no_command_of_a_lab_shell_wants_another_machine(
    request: pytest.FixtureRequest, tmp_path: Path, version: str
) -> None:
    path = os.environ["PATH"]
    if version == "2":
        path += os.pathsep + str(Path(request.getfixturevalue("aws_cli_v2")).parent)
    script = SCRIPTS_FOLDER / "offline_commands.py"
    tests = os.pathsep.join(str(folder) for folder in (TESTS_FOLDER, TESTS_FOLDER.parents[1]))
    done = run_command(
        [*alone(), sys.executable, script, tmp_path, version],
        env={**os.environ, "PYTHONPATH": tests, "PATH": path},
        timeout=200,
    )
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    elsewhere = {
        command: hosts
        for command, each in found.items()
        if (hosts := [host for host in each["hosts"] if not is_local_host(host)])
    }
    assert elsewhere == {}
    said = {command: each["said"] for command, each in found.items()}
    for command, answer in said.items():
        assert not re.search("could not connect|failed to resolve|name resolution", answer, re.IGNORECASE)
        if "--profile" in command:
            assert "The config profile (work) could not be found" in answer
        if " rds " in command and "us-east-1" in command:
            assert "This lab is in us-west-2: ask for that Region" in answer, command
    assert ("aws: [ERROR]" in str(said)) == (version == "2")
    (token,) = (answer for command, answer in said.items() if "auth-token" in command)
    assert re.match(r"h\.dsql\.us-west-2\.on\.aws/\?Action=DbConnectAdmin&.*X-Amz-Expires=900&", token)
    (psql,) = (answer for command, answer in said.items() if command.startswith("psql"))
    assert "127.0.0.1" in psql
    assert "Connection refused" in psql


@pytest.mark.parametrize(
    ("event", "arguments", "refused"),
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
def test_the_aws_cli_is_held_back_before_it_asks_for_another_machine(
    event: str, arguments: tuple[object, ...], refused: bool
) -> None:
    if refused:
        with pytest.raises(RemoteHostError, match=r"is not in the lab.*--unset"):
            block_remote_hosts(event, arguments)
    else:
        block_remote_hosts(event, arguments)


def test_who_names_an_endpoint_of_another_machine_may_go_there() -> None:
    lab = {"AWS_ENDPOINT_URL": "http://127.0.0.1:4566"}
    assert has_only_local_endpoints(lab)
    assert not has_only_local_endpoints({**lab, "AWS_ENDPOINT_URL_S3": "http://minio.example:9000"})
    assert not has_only_local_endpoints({})


@pytest.mark.parametrize(
    "before", ["", "[default]\noutput = table\n", "[plugins]\nmine = my.plugin\n\n[default]\noutput = table"]
)
def test_what_a_learner_has_set_for_the_aws_cli_stays(tmp_path: Path, before: str) -> None:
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
