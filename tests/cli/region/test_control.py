"""Tests what `start`, `stop`, `events` and `env` print for a region that runs, or has been killed."""

from datetime import UTC, datetime
from types import SimpleNamespace
from unittest.mock import Mock

import psutil
import pytest

from aurora_lab.cli import context
from aurora_lab.cli.region import control, env
from aurora_lab.common.home import RegionInfo
from aurora_lab.course.real_aws.ledger import Deployment
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from support import marks
from support.fakes.script import patch_everywhere, patch_imports

pytestmark = marks.isolated_cli


def set_parents(monkeypatch, *names):
    parents = [Mock(**{"name.return_value": name}) for name in names]
    monkeypatch.setattr(psutil.Process, "parents", lambda _process: parents)


@pytest.mark.parametrize(
    ("parent", "command"),
    [
        *((name, 'eval "$(aurora-lab env)"') for name in ("bash", "sh", "dash", "ksh", "zsh")),
        ("-fish", "aurora-lab env | source"),
        ("PowerShell.exe", "aurora-lab env | Out-String | Invoke-Expression"),
    ],
)
def test_start_says_how_to_use_the_region_in_the_nearest_shell(run_cli, region, monkeypatch, parent, command):
    patch_imports(monkeypatch, context, clean_up_orphans=lambda: None)
    set_parents(monkeypatch, parent, "pwsh" if parent == "-fish" else "fish")
    assert run_cli("start").stdout.splitlines() == [
        f"The region us-west-2 is ready (embedded runtime): {region.url}",
        f"To use it in this shell: {command}",
    ]


def test_shell_is_bash_if_the_parents_are_unknown(monkeypatch):
    monkeypatch.setattr(psutil.Process, "parents", Mock(side_effect=psutil.AccessDenied))
    assert env.detect_shell() == "bash"


@pytest.mark.parametrize("is_terminal", [True, False])
def test_env_tells_only_a_terminal_that_nothing_has_changed_yet(run_cli, region, monkeypatch, is_terminal):
    set_parents(monkeypatch, "fish")
    monkeypatch.setattr(env, "sys", SimpleNamespace(stdout=SimpleNamespace(isatty=lambda: is_terminal)))
    hint = "# Nothing has changed yet. To apply these lines: {}\n" * is_terminal
    result = run_cli("env")
    assert f"\nset -gx AWS_ENDPOINT_URL '{region.url}';\n" in result.stdout
    assert result.stderr == hint.format("aurora-lab env | source")
    result = run_cli("env", "--unset", "--shell=zsh", env={"AURORA_LAB_SAVED": "{}", "PATH": "bin"})
    assert {"unset AURORA_LAB_HOME;", "export PATH=bin;"} <= set(result.stdout.splitlines())
    assert result.stderr == hint.format('eval "$(aurora-lab env --unset)"')


@pytest.mark.parametrize(
    ("was_running", "message", "orphans"),
    [(True, "The region has stopped.", []), (False, "The region is not running.", [("containers",)])],
)
def test_stop_ends_the_servers_of_a_killed_region(
    *, run_cli, home, monkeypatch, was_running, message, orphans
):
    home.folder.mkdir()
    home.write_info(RegionInfo(1, 1, "127.0.0.1", 1, "token", "us-west-2", "containers"))
    stopped = []
    patch_everywhere(monkeypatch, client, stop_region=lambda home: home.folder and was_running)
    patch_imports(
        monkeypatch, control, stop_orphans=lambda home, runtimes: stopped.append(home.folder and runtimes)
    )
    assert run_cli("stop").stdout.startswith(message)
    assert stopped == orphans


@pytest.mark.usefixtures("no_network")
@pytest.mark.parametrize("was_running", [True, False])
def test_stop_names_what_aws_may_still_bill(run_cli, home, monkeypatch, was_running):
    home.folder.mkdir()
    patch_everywhere(monkeypatch, client, stop_region=lambda _home: was_running)
    assert "AWS" not in run_cli("stop").stdout
    Deployment("05", "123456789012", "mine", "eu-north-1", "ada").save()
    assert "aws teardown 05 --profile mine --region eu-north-1`" in run_cli("stop").stdout.splitlines()[-1]


def test_event_has_the_local_time_and_its_source(run_cli, region):
    assert run_cli("events", "--minutes=20160").stdout == "Nothing happened in the last 20160 minutes.\n"
    now = datetime.now(UTC)
    region.answers["events"] = [
        {"at": iso_timestamp(now), "SourceType": "db-cluster", "SourceIdentifier": "shop", "Message": "Done."}
    ]
    assert run_cli("events").stdout == f"{now.astimezone():%H:%M:%S}  db-cluster shop: Done.\n"


@pytest.mark.usefixtures("region")
def test_download_is_shown_beside_the_status(run_cli, monkeypatch):
    patch_imports(monkeypatch, control, download_progress=lambda: "MySQL 50 %")
    assert run_cli("status").stderr == "MySQL 50 %\n"
