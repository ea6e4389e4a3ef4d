"""Tests the `aurora-lab` entry point, and its basic commands against a stub lab API."""

import ast
import json
import os
import re
import runpy
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import click
import pytest

import aurora_lab
from aurora_lab import cli
from aurora_lab.cli import context as context_module
from aurora_lab.cli.commands import COMMANDS
from aurora_lab.cli.main import main
from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.release import region_code_digest
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from support import marks
from support.commands import run_command
from support.fakes.lab_api import DOMAIN, RunCli, StubLabApi, cluster_status, instance_status
from support.fakes.script import patch_everywhere

pytestmark = marks.isolated_cli

NOT_RUNNING = "aurora-lab: The region is not running. Start it with `aurora-lab start`.\n"


@pytest.fixture
def shop(region: StubLabApi) -> StubLabApi:
    """A region with a cluster of two instances and a custom endpoint."""
    custom = {"endpoint": f"reports.cluster-custom-{DOMAIN}", "type": "READER"}
    region.clusters = [
        cluster_status(
            "shop", instance_status("shop-1", "writer"), instance_status("shop-2", "reader"), custom=[custom]
        )
    ]
    return region


def test_help_lists_each_command_once_under_audience_headings(run_cli: RunCli) -> None:
    sections = dict(re.findall(r"^(\w[\w ]*):\n((?:  .*\n)+)", run_cli("--help").output, re.MULTILINE))
    del sections["Options"]
    assert list(sections) == ["Learning", "The region", "Your application", "Teaching", "Contributing"]
    listed = [re.findall(r"^  (\S+)", rows, re.MULTILINE) for rows in sections.values()]
    assert sorted(name for names in listed for name in names) == sorted(COMMANDS)
    assert [names[0] for names in listed] == ["open", "start", "drill", "class", "bench"]


def test_short_help_option_lists_the_commands(run_cli: RunCli, monkeypatch: pytest.MonkeyPatch) -> None:
    # click caches this option, and another test may have built it from a context without the command's settings.
    monkeypatch.setattr(main, "_help_option", None, raising=False)
    assert run_cli("-h").output == run_cli("--help").output


def test_every_command_is_listed_and_has_help(run_cli: RunCli) -> None:
    main_help = run_cli("--help").output
    assert "See `aurora-lab open --help` to choose a port" in " ".join(main_help.split())
    for name in COMMANDS:
        result = run_cli(name, "--help")
        assert result.exit_code == 0
        assert "Usage: aurora-lab" in result.output
        assert re.search(rf"^  {name} ", main_help, re.MULTILINE)


@pytest.mark.parametrize(
    "arguments", [["status"], ["status", "--json"], ["events"], ["env"], ["psql", "shop"]]
)
def test_commands_print_not_running_error_if_region_is_stopped(run_cli: RunCli, arguments: list[str]) -> None:
    result = run_cli(*arguments)
    assert (result.exit_code, result.stdout, result.stderr) == (1, "", NOT_RUNNING)


@pytest.mark.usefixtures("region")
def test_stale_or_truncated_info_file_means_region_is_not_running(run_cli: RunCli, home: Home) -> None:
    text = home.info_file.read_text()
    home.info_file.write_text(re.sub(r'"http_port": \d+', '"http_port": 1', text))
    assert run_cli("status").stderr == NOT_RUNNING
    home.info_file.write_text(text[: len(text) // 2])
    assert run_cli("status").stderr == NOT_RUNNING


def test_stop_succeeds_if_region_is_not_running(run_cli: RunCli) -> None:
    result = run_cli("stop")
    assert (result.exit_code, result.stdout) == (0, "The region is not running.\n")


def test_status_prints_region_endpoints_and_instances(run_cli: RunCli, shop: StubLabApi) -> None:
    output = run_cli("status").stdout
    for text in (
        shop.url,
        "embedded: no container engine answers; PostgreSQL 17.10",
        "10 times faster",
        "region 60 MB, servers 36 MB",
        "127.0.0.1:5499",
        f"shop.cluster-{DOMAIN}  port 5432",
        f"shop.cluster-ro-{DOMAIN}",
        f"reports.cluster-custom-{DOMAIN}",
    ):
        assert text in output
    writer, reader = (line for line in output.splitlines() if "db.r6g.large" in line)
    assert re.search(r"shop-1 +writer +available +us-west-2a +1 .* running +- +18 MB", writer)
    assert re.search(r"shop-2 +reader +available .* 3 ms +18 MB", reader)


def test_status_reports_no_clusters_or_no_instances(run_cli: RunCli, region: StubLabApi) -> None:
    assert "There is no cluster yet" in run_cli("status").stdout
    region.clusters = [cluster_status("empty")]
    assert "no instance yet" in run_cli("status").stdout


def test_status_json_passes_on_lab_api_response(run_cli: RunCli, shop: StubLabApi) -> None:
    state = json.loads(run_cli("status", "--json").stdout)
    assert state["clusters"] == shop.clusters
    assert state["url"] == shop.url


@pytest.mark.extended
def test_start_on_running_region_sets_scale_only_if_given(run_cli: RunCli, region: StubLabApi) -> None:
    again = run_cli("start")
    assert again.exit_code == 0
    assert again.stderr.startswith("This region is already running: ")
    assert region.calls == []
    result = run_cli("start", "--scale", "50", "--runtime", "containers")
    assert region.calls == [("scale", {"scale": 50.0})]
    assert "It uses the embedded runtime." in result.stderr


@pytest.mark.extended
def test_start_keeps_region_of_later_release_and_suggests_stop(run_cli: RunCli, region: StubLabApi) -> None:
    region.status["releases"] = [region_code_digest(), "ffffffffff"]
    result = run_cli("start")
    assert result.exit_code == 0
    assert "runs a later release" in result.stderr
    assert "`aurora-lab stop`" in result.stderr
    assert region.calls == []


def test_lag_prints_or_sets_replica_lag(run_cli: RunCli, region: StubLabApi) -> None:
    assert (
        run_cli("lag").stdout
        == "A commit is visible on Aurora PostgreSQL's readers 20 ms after it was made.\n"
    )
    assert region.calls == []
    assert run_cli("lag", "500").exit_code == 0
    assert region.calls == [("replica-lag", {"milliseconds": 500})]


def test_events_lists_last_hour_unless_minutes_is_given(run_cli: RunCli, region: StubLabApi) -> None:
    def event(minutes: int, message: str) -> dict[str, str]:
        at = iso_timestamp(datetime.now(UTC) - timedelta(minutes=minutes))
        return {"at": at, "SourceType": "db-cluster", "SourceIdentifier": "shop", "Message": message}

    region.answers["events"] = [event(90, "long ago"), event(5, "DB cluster created")]
    output = run_cli("events").stdout
    assert "shop: DB cluster created" in output
    assert "long ago" not in output
    assert "long ago" in run_cli("events", "--minutes", "120").stdout
    assert len(json.loads(run_cli("events", "--json").stdout)) == 1


@pytest.mark.parametrize(
    ("target", "host"),
    [
        ([], f"shop.cluster-{DOMAIN}"),
        (["writer"], f"shop.cluster-{DOMAIN}"),
        (["reader"], f"shop.cluster-ro-{DOMAIN}"),
        (["SHOP-2"], f"shop-2.{DOMAIN}"),
        (["reports"], f"reports.cluster-custom-{DOMAIN}"),
    ],
)
@pytest.mark.usefixtures("shop")
def test_psql_resolves_target_to_endpoint_and_forwards_arguments(
    run_cli: RunCli, monkeypatch: pytest.MonkeyPatch, target: list[str], host: str
) -> None:
    executed: list[tuple[list[str], dict[str, str]]] = []
    psql_arguments = ["-Atc", "SELECT 1", "--", "-x"]
    monkeypatch.setattr(
        os, "execve", lambda _program, command, environment: executed.append((command, environment))
    )
    os.environ["PGPASSWORD"] = "given"
    os.environ["PGSERVICE"] = "production"
    result = run_cli("psql", "Shop", *target, "--", *psql_arguments)
    assert result.exit_code == 0, result.output
    ((command, environment),) = executed
    assert Path(command[0]).name == "psql"
    assert command[1:9] == ["-h", host, "-p", "5432", "-U", "teacher", "-d", "postgres"]
    assert command[9:] == psql_arguments
    assert environment["PGPASSWORD"] == "given"
    assert environment["PGHOSTADDR"] == "127.0.0.1"
    assert "PGSERVICE" not in environment


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["psql", "store"], "There is no cluster 'store'. The clusters are: shop."),
        (
            ["psql", "shop", "shop-9"],
            "has no instance or endpoint 'shop-9'. Choose from: writer, reader, shop-1",
        ),
        (["start", "--scale", "nan"], "it must be a number from 0.1 to 1000"),
        (["start", "--runtime", "podman"], "'podman' is not one of 'auto', 'embedded', 'containers'"),
        (["lag", "60001"], "60001 is not in the range 0<=x<=60000"),
        (["lag", "long"], "'long' is not a valid integer"),
        (["strat"], "No such command 'strat'"),
        (["--frobnicate"], "No such option '--frobnicate'"),
        (["env", "--shell", "tcsh"], "'tcsh' is not one of"),
        (["open", "--port", "99999"], "99999 is not in the range"),
    ],
)
@pytest.mark.usefixtures("shop")
def test_invalid_arguments_print_one_line_error(run_cli: RunCli, arguments: list[str], message: str) -> None:
    result = run_cli(*arguments)
    assert result.exit_code == 1
    assert message in result.stderr
    assert result.stderr.startswith("aurora-lab: ")
    assert len(result.stderr.splitlines()) == 1
    assert result.stdout == ""


@pytest.mark.usefixtures("region")
def test_psql_reports_region_without_clusters(run_cli: RunCli) -> None:
    assert "the region has no cluster yet" in run_cli("psql", "shop").stderr


def test_unexpected_exception_prints_one_line_and_logs_traceback(
    run_cli: RunCli, home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    home.folder.mkdir()

    def fail() -> None:
        raise KeyError("a line\nand another")

    patch_everywhere(monkeypatch, context_module, get_home=fail)
    result = run_cli("status")
    assert result.exit_code == 1
    assert len(result.stderr.splitlines()) == 1
    assert f"The details are in {home.folder / 'cli.log'}" in result.stderr
    assert "Traceback" not in result.stderr
    assert "Traceback" in (home.folder / "cli.log").read_text()
    home.folder.joinpath("cli.log").unlink()
    home.folder.rmdir()
    match = re.search(r"details are in (\S+)\. Please", run_cli("status").stderr)
    assert match is not None
    log = Path(match[1])
    assert "Traceback" in log.read_text()
    log.unlink()


@pytest.mark.parametrize(
    ("arguments", "open_arguments"),
    [
        ([], []),
        (["--no-browser"], ["--no-browser"]),
        (["05"], ["05"]),
        (["--home", "status", "--no-browser", "7"], ["--home", "status", "--no-browser", "7"]),
        (["--port", "9000"], ["--port", "9000"]),
        (["status"], None),
        (["--home", "/x", "status"], None),
        (["--help"], None),
        (["--version"], None),
        (["open", "05"], None),
    ],
)
def test_command_defaults_to_open(arguments: list[str], open_arguments: list[str] | None) -> None:
    with click.Context(main, info_name="aurora-lab", resilient_parsing=False) as context:
        try:
            main.parse_args(context, list(arguments))
        except click.exceptions.Exit:
            assert open_arguments is None
            return
    parsed = [*context._protected_args, *context.args]
    assert (parsed == ["open", *(open_arguments or [])]) == (open_arguments is not None)


def test_home_option_before_command_sets_home(run_cli: RunCli, tmp_path: Path) -> None:
    assert run_cli("--home", str(tmp_path / "there"), "stop").exit_code == 0
    assert os.environ["AURORA_LAB_HOME"] == str(tmp_path / "there")


@pytest.mark.extended
def test_importing_cli_does_not_load_heavy_libraries() -> None:
    heavy = {"boto3", "jupyterlab", "psycopg", "rich.console", "docker", "moto", "flask"}
    code = (
        "import sys; import aurora_lab.cli.main, aurora_lab.cli.region.connect, aurora_lab.cli.region.control;"
        "print(*[name for name in sys.modules])"
    )
    result = run_command([sys.executable, "-c", code], check=True, timeout=None)
    loaded = set(result.stdout.split())
    assert "aurora_lab.cli.region.connect" in loaded
    assert not heavy & loaded


@pytest.mark.parametrize("module", [aurora_lab, cli])
def test_package_init_files_parse_on_python_3_7(module: object) -> None:
    source = Path(str(module.__file__)).read_text(encoding="utf-8")  # type: ignore[attr-defined]
    ast.parse(source, feature_version=(3, 7))


def test_old_python_prints_version_error(monkeypatch: pytest.MonkeyPatch) -> None:
    assert cli.python_version_error((3, 15)) == ""
    monkeypatch.setattr(sys, "version_info", (3, 15, 0, "beta", 1))
    assert "only a preview of it. Update uv" in cli.python_version_error((3, 15))
    monkeypatch.setattr(sys, "version_info", (3, 14, 2, "final", 0))
    with pytest.raises(SystemExit, match=r"needs Python 3.15, and this is Python 3.14\. Run `uv"):
        runpy.run_path(cli.__file__)
