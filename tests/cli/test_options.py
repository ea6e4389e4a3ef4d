"""Tests that each option reaches the code that acts on it. What that code does with it is tested beside the code."""

import json
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

import click
import pytest

from aurora_lab.authoring import build as authoring_build
from aurora_lab.cli import context, drill
from aurora_lab.cli.learning import checkpoint, points_cards, single_exercise
from aurora_lab.cli.learning import open as open_module
from aurora_lab.cli.main import main
from aurora_lab.cli.region import aws, console
from aurora_lab.cli.teaching import classroom
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.jupyter import server
from aurora_lab.testing import mysql_client
from aurora_lab.testing.drill import run as drill_run
from aurora_lab.testing.drill.outcome import Limits
from support.fakes.lab_api import cluster_status
from support.fakes.script import patch_everywhere, patch_imports

pytestmark = [pytest.mark.extended, pytest.mark.usefixtures("home", "workspace")]


class Reached(BaseException):
    """Ends a command at the call that a test looks at. It passes through the command's error handling."""


@pytest.fixture
def call_of(run_cli, monkeypatch):
    """Run a command until it calls a function of the module `owner`, and return that call."""

    def run(owner, name, *arguments):
        function = Mock(side_effect=Reached)
        patch_everywhere(monkeypatch, owner, **{name: function})
        with pytest.raises(Reached):
            result = run_cli(*arguments)
            pytest.fail(f"{name} wasn't called: {result.output}")
        return function.call_args

    return run


@pytest.fixture
def no_region(monkeypatch, tmp_path):
    """Let a command get past the start of its region."""
    patch_everywhere(monkeypatch, context, start_region=Mock(), activate_region_environment=Mock())
    patch_everywhere(monkeypatch, client, stop_region=Mock())
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    "command",
    [
        "points",
        "review",
        "checkpoint 05",
        "logs",
        "fault az a",
        "bill",
        "hosts",
        "serve",
        "bench",
        "aws check",
        "aws plan 05",
        "aws prices",
        "aws teardown",
    ],
)
def test_home_selects_the_regions_folder(command, tmp_path):
    words = command.split()
    parser = main
    while isinstance(parser, click.Group):
        parser = parser.get_command(click.Context(parser), words.pop(0))
    parser.make_context(command, [*words, "--home", str(tmp_path / "other")])
    assert context.get_home().folder == tmp_path / "other"


@pytest.mark.parametrize("command", ["checkpoint 05", "serve"])
def test_runtime_and_scale_reach_the_regions_start(command, call_of):
    call = call_of(context, "start_region", *command.split(), "--runtime", "embedded", "--scale", "7")
    assert call.args[1:3] == ("embedded", 7)


@pytest.mark.usefixtures("no_region")
@pytest.mark.parametrize("command", ["checkpoint 05", "serve"])
def test_workspace_selects_the_folder_of_notebooks(command, call_of, monkeypatch, tmp_path):
    patch_imports(monkeypatch, checkpoint, remove_lessons_clusters=Mock())
    call = call_of(open_module, "prepare_workspace", *command.split(), "--workspace", str(tmp_path / "mine"))
    assert call.args[0] == tmp_path / "mine"


@pytest.mark.usefixtures("no_region")
def test_serve_listens_on_the_given_address(call_of, monkeypatch):
    patch_everywhere(monkeypatch, server, reserve_port=nullcontext)
    assert call_of(server, "serve_jupyterlab", "serve", "--ip", "127.0.0.2").kwargs["ip"] == "127.0.0.2"


@pytest.mark.usefixtures("no_region")
@pytest.mark.parametrize("options", [[], ["--yes"]])
def test_open_removes_clusters_unasked_only_with_yes(options, call_of, monkeypatch):
    patch_everywhere(monkeypatch, server, import_lab_app=Mock())
    monkeypatch.setattr(open_module, "update_home_page", Mock())
    patch_everywhere(
        monkeypatch, single_exercise, write_exercise_notebook=Mock(return_value=("alone.ipynb", None))
    )
    call = call_of(single_exercise, "reset_to_lesson_start", "open", "05.2", *options)
    assert call.args[-1] is bool(options)


def test_points_grades_the_workspaces_notebook_and_prints_html_with_the_total_first(
    run_cli, monkeypatch, tmp_path
):
    notebook = tmp_path / "05_hands_on_psql.ipynb"
    notebook.touch()
    grade = Mock(return_value=[Card(Status.PASS, "an exercise"), Card(Status.INFO, "the total")])
    monkeypatch.setattr(points_cards, "grade_to_cards", grade)
    output = run_cli("points", "05", "--workspace", str(tmp_path), "--html").output
    assert grade.call_args.args[0] == notebook
    assert output.index("the total</div>") < output.index("an exercise</div>")


@pytest.mark.usefixtures("no_region")
def test_console_opens_on_the_given_region(call_of, monkeypatch):
    patch_imports(monkeypatch, console, can_open_browser=lambda _environ: True)
    address = call_of(console, "open_in_browser", "console", "--region", "eu-west-1").args[0]
    assert "/eu-west-1/?token=" in address


@pytest.mark.usefixtures("region")
@pytest.mark.parametrize("command", ["status", "events", "map", "fault az a", "psql shop", "mysql shop"])
def test_region_reaches_every_request_to_the_lab(command, run_cli, monkeypatch):
    call_lab_api = Mock(wraps=client.call_lab_api)
    patch_everywhere(monkeypatch, client, call_lab_api=call_lab_api)
    run_cli(*command.split(), "--region", "eu-west-1")
    assert {call.args[0].region for call in call_lab_api.call_args_list} == {"eu-west-1"}


@pytest.mark.parametrize("option", ["--kill", "--pause", "--cut", "--destroy"])
def test_fault_sends_the_action(option, run_cli, region):
    run_cli("fault", "storage-node", "a1", option)
    assert region.calls == [("fault", {"kind": "storage-node", "name": "a1", "action": option[2:]})]


def test_lag_sets_the_lag_between_regions_only_with_global(run_cli, region):
    run_cli("lag", "300", "--global")
    run_cli("lag", "40")
    assert region.calls == [("global-lag", {"milliseconds": 300}), ("replica-lag", {"milliseconds": 40})]


def test_events_looks_back_by_the_given_minutes(run_cli, region):
    region.answers["events"] = [
        {"at": iso_timestamp(datetime.now(UTC) - timedelta(minutes=age)), "age": age} for age in (200, 90, 10)
    ]
    events = json.loads(run_cli("events", "--json", "--minutes", "120").output)
    assert [event["age"] for event in events] == [90, 10]


def test_mysql_uses_the_given_database_and_region(call_of, region):
    region.clusters = [cluster_status("shop", engine_version="8.0.mysql_aurora.3.10.0")]
    home, _, arguments, _ = call_of(
        mysql_client, "run_mysql_client", "mysql", "shop", "-D", "sales", "--region", "eu-west-1"
    ).args
    assert home.region == "eu-west-1"
    assert "--database=sales" in arguments


def test_teardown_waits_for_the_given_minutes(run_cli, monkeypatch):
    account = MagicMock()
    account.take_inventory().resources_to_delete.return_value = []
    monkeypatch.setattr(aws, "open_account", lambda _options: account)
    monkeypatch.setattr(aws, "_print_account", Mock())
    run_cli("aws", "teardown", "--minutes", "7")
    assert account.remove_resources.call_args.args[-1] == 7 * 60


def test_drill_passes_on_its_limits_and_the_log(call_of, monkeypatch, tmp_path):
    names = ("temporary_cluster", "build_program_environment", "resolvable_endpoints")
    patch_imports(
        monkeypatch, drill, ProgramUnderTest=(program := Mock()), **dict.fromkeys(names, MagicMock())
    )
    log = tmp_path / "program.log"
    call = call_of(
        drill_run, "Drill", "drill", "--lost", "2", "--twice", "3", "--log", str(log), "--", "true"
    )
    assert call.args[2].limits == Limits(Limits.gap, 2, 3, allows_backoff=True)
    assert program.call_args.args[-1].name == str(log)


def test_class_prints_once_in_a_terminal_only_with_once(run_cli, monkeypatch, tmp_path):
    patch_imports(monkeypatch, classroom, learner_homes=lambda _folder: {}, read_class_status=lambda *_: [])
    monkeypatch.setattr(classroom, "sys", SimpleNamespace(stdout=SimpleNamespace(isatty=lambda: True)))
    patch_imports(monkeypatch, classroom, sleep=Mock(side_effect=Reached))
    arguments = ["class", str(tmp_path / "class"), "--lesson", "05"]
    with pytest.raises(Reached):
        run_cli(*arguments)
    assert "05.1" in run_cli(*arguments, "--once").output


@pytest.mark.parametrize("options", [[], ["--keep-outputs"]])
def test_build_keeps_outputs_only_if_asked(options, call_of):
    call = call_of(authoring_build, "build_lesson_files", "build", "05", *options)
    assert call.kwargs["keep_outputs"] is bool(options)


@pytest.mark.parametrize("options", [[], ["--no-wrong-answers"]])
def test_build_tries_wrong_answers_unless_told_not_to(options, call_of):
    call = call_of(authoring_build, "build_lesson_files", "build", "05", *options)
    assert call.kwargs["wrong_answers"] is not bool(options)
