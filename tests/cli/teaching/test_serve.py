"""Tests how `aurora-lab serve` starts JupyterLab alone, for a host and for a hub, and that it stops the region."""

import sys
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from aurora_lab.cli.errors import CommandError
from aurora_lab.emulator.client import client
from aurora_lab.jupyter import server as jupyter
from support import marks
from support.fakes.learner_processes import LearnerProcesses
from support.fakes.script import patch_everywhere

pytestmark = [marks.isolated_cli, pytest.mark.usefixtures("region")]


@pytest.fixture(autouse=True)
def processes(monkeypatch, home) -> LearnerProcesses:
    processes = LearnerProcesses(monkeypatch, home)
    patch_everywhere(
        monkeypatch, client, stop_region=lambda home: processes.steps.append(f"stop {home.folder.name}")
    )
    patch_everywhere(monkeypatch, jupyter, reserve_port=nullcontext)
    return processes


@pytest.mark.parametrize(
    ("options", "ip", "port"), [([], "127.0.0.1", "8888"), (["--ip", "::1", "--port", "1"], "::1", "1")]
)
def test_address_with_its_token_goes_to_stdout(run_cli, processes, *, workspace, options, ip, port):
    result = run_cli("serve", *options)
    settings = processes.server.settings
    assert result.stdout.splitlines() == [
        "The region us-west-2 is ready. Open this address in your browser:",
        f"http://127.0.0.1:{port}/lab/tree/Home.md?token={settings['--IdentityProvider.token']}",
        "Ctrl-C stops JupyterLab and the region. Your notebooks and clusters are kept.",
    ]
    assert [settings[f"--ServerApp.{name}"] for name in ("ip", "port", "open_browser")] == [ip, port, "False"]
    assert (processes.server.folder, processes.steps) == (workspace.resolve(), ["stop home"])
    assert (workspace / "Home.md").exists()


def test_host_chooses_the_address_and_the_token(run_cli, processes, region, workspace, home):
    result = run_cli("serve", "--scale", "3", "--", "--port=1234", "--NotebookApp.token=theirs")
    server = processes.server
    assert list(server.settings.items())[:5] == [
        ("--port", "1234"),
        ("--NotebookApp.token", "theirs"),
        ("--no-browser", ""),
        ("--ServerApp.root_dir", str(workspace)),
        ("--ServerApp.default_url", "/lab/tree/Home.md"),
    ]
    assert (server.application, server.log) == ("JupyterLab", home.folder / "jupyter" / "jupyter.log")
    assert (result.exit_code, result.stdout, region.calls) == (0, "", [("scale", {"scale": 3})])
    assert (server.environment["AWS_ENDPOINT_URL"], (workspace / "Home.md").exists()) == (region.url, True)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["05", "--", "--port=1"], "05 isn't an option of JupyterLab."),
        (["--port", "1", "--", "--debug"], "give --ip and --port among them"),
        (["--ip", "::1", "--", "--debug"], "give --ip and --port among them"),
        (["--port", "65536"], "not in the range 1<=x<=65535"),
    ],
)
def test_options_that_would_be_ignored_are_refused(run_cli, processes, arguments, message):
    assert message in run_cli("serve", *arguments).stderr
    assert processes.server is None


def test_hub_gets_its_own_server_with_the_first_unfinished_lesson(run_cli, processes, monkeypatch, home):
    extension = SimpleNamespace(JupyterHubSingleUser="the hub's server")
    monkeypatch.setitem(sys.modules, "jupyterhub.singleuser", SimpleNamespace(extension=extension))
    hub = {"JUPYTERHUB_SERVICE_URL": "http://127.0.0.1:1", "AURORA_LAB_FORK_SERVER": "/hub/own/socket"}
    assert run_cli("serve", env=hub).exit_code == 0
    server = processes.server
    assert (server.application, server.log) == ("the hub's server", home.folder / "jupyter" / "jupyter.log")
    assert server.settings["--ServerApp.default_url"] == "/lab/tree/05_hands_on_psql.ipynb"
    assert "'jupyterhub': True" in server.settings["--ServerApp.jpserver_extensions"]
    assert "--IdentityProvider.token" not in server.settings
    assert "AURORA_LAB_FORK_SERVER" not in server.environment
    private = [server.settings[f"--LabApp.{name}_dir"] for name in ("user_settings", "workspaces")]
    assert all(path.startswith(str(home.folder)) for path in (*private, server.environment["PIP_TARGET"]))


def test_hub_without_its_package_says_what_to_install(run_cli, monkeypatch):
    monkeypatch.setitem(sys.modules, "jupyterhub.singleuser", None)
    result = run_cli("serve", env={"JUPYTERHUB_SERVICE_URL": "http://127.0.0.1:1"})
    assert "the package jupyterhub is not installed" in result.stderr


def test_region_stops_if_jupyterlab_fails(run_cli, processes):
    def fail() -> None:
        raise CommandError("It could not start.")

    processes.while_serving = fail
    assert (run_cli("serve").exit_code, processes.steps) == (1, ["stop home"])
