"""Tests `aurora-lab open`, for lessons and for single exercises, with a fake JupyterLab and kernel."""

import errno
import json
import os
import socket
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.cli.learning import open as open_module
from aurora_lab.common.home import APP_ID_VARIABLE
from aurora_lab.course.checkpoints.replay_runner import ASSERT_DISCONNECTED
from aurora_lab.course.formats import notebooks
from aurora_lab.course.overview import home_page
from aurora_lab.course.workspace import Workspace
from aurora_lab.emulator.controlplane.release import release_version
from aurora_lab.jupyter.server import JupyterSession
from support import marks
from support.fakes.learner_processes import LearnerProcesses
from support.fakes.script import patch_everywhere, patch_imports
from support.grader.counting_lesson import FILE_NAME, write_course

pytestmark = [marks.isolated_cli, pytest.mark.usefixtures("region")]

RUNNING_URL = "http://127.0.0.1:8899/"


class FakeJupyter:
    """JupyterLab's API, a kernel's client, and the browser."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.release = release_version()
        self.sessions: list[tuple[str, object]] = []
        self.session_response: object = {"kernel": {"id": "k1"}}
        self.code: list[str] = []
        self.errors: dict[str, object] = {}
        self.channels: list[str] = []
        self.opened: list[str] = []
        patch.setattr(JupyterSession, "call_api", self._call_api)
        patch.setattr("aurora_lab.cli.learning.single_exercise.BlockingKernelClient", self._connect)
        patch_imports(patch, open_module, can_open_browser=lambda environment: "PATH" in environment)
        patch_imports(patch, open_module, open_in_browser=lambda address, _page: self.opened.append(address))
        # Run the command's threads at once, so that their output has an order.
        patch_imports(patch, open_module, threading, Thread=self._create_thread)

    def _create_thread(self, target, daemon, args=()):
        assert daemon  # otherwise Ctrl-C would wait for it
        return SimpleNamespace(start=lambda: target(*args))

    def _call_api(self, url, route, body=None, _timeout=5):
        if body is None:
            return {"api/status": {"kernels": 0}, "aurora-lab/release": {"release": self.release}}[route]
        self.sessions.append((f"{url.rstrip('/')}/{route}", body))
        if isinstance(self.session_response, Exception):
            raise self.session_response
        return self.session_response

    def _connect(self, connection_file):
        return SimpleNamespace(
            load_connection_file=lambda: self.channels.append(connection_file),
            start_channels=lambda: self.channels.append("start"),
            stop_channels=lambda: self.channels.append("stop"),
            wait_for_ready=lambda timeout: timeout > 0,
            execute_interactive=self._execute,
        )

    def _execute(self, code, *, store_history, stop_on_error, timeout, output_hook):
        # The learner must find the solutions neither in the history nor on the screen.
        assert (store_history, stop_on_error, timeout >= 600, output_hook({})) == (False, False, True, None)
        self.code.append(code)
        error = self.errors.get(code)
        if isinstance(error, Exception):
            raise error
        return {"content": {"status": "error" if error else "ok", "ename": "NameError", "evalue": error}}


@pytest.fixture(autouse=True)
def processes(monkeypatch, home, course) -> LearnerProcesses:
    write_course(course.parent, "BEGIN = 'begun = 1'")
    return LearnerProcesses(monkeypatch, home)


@pytest.fixture(autouse=True)
def lab(monkeypatch) -> FakeJupyter:
    return FakeJupyter(monkeypatch)


@pytest.fixture
def port():
    """A port that nobody else gets, and that the command finds free."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        number = holder.getsockname()[1]
        if os.uname().sysname != "Linux":  # only Linux lets two sockets bind the same address
            holder.close()
        yield str(number)


@pytest.fixture
def running(home, workspace) -> None:
    """Register a JupyterLab for the workspace, after a damaged file and the server of another folder."""
    runtime = home.folder / "jupyter" / "runtime"
    runtime.mkdir(parents=True)
    other = {"url": "http://127.0.0.1:8898/", "root_dir": "/elsewhere"}
    ours = {"url": RUNNING_URL, "root_dir": str(workspace)}
    for number, text in enumerate(["{", "[]", "{}", json.dumps(other), json.dumps(ours)]):
        (runtime / f"jpserver-{number}.json").write_text(text)


def address(home, url: str, notebook: str) -> str:
    return f"{url.rstrip('/')}/lab/tree/{notebook}?token={(home.folder / 'jupyter' / 'token').read_text()}"


@pytest.mark.parametrize(("options", "opens_browser"), [([], True), (["--no-browser"], False)])
def test_lesson_is_served_from_the_workspace_and_only_its_address_goes_to_stdout(
    run_cli, processes, lab, *, home, workspace, port, options, opens_browser
):
    result = run_cli("open", "counting", "--port", port, *options)
    assert result.stdout == address(home, f"http://127.0.0.1:{port}", FILE_NAME) + "\n"
    assert result.stderr.splitlines()[1:] == [
        "The region us-west-2 is ready. JupyterLab is at:",
        "Leave this window open. Ctrl-C stops JupyterLab, but not the region.",
        open_module.EXIT_MESSAGE,
    ]
    server = processes.server
    expected = {"ip": "127.0.0.1", "port": port, "port_retries": "0", "open_browser": "False"}
    expected |= {"root_dir": str(workspace), "default_url": f"/lab/tree/{FILE_NAME}"}
    assert {name: server.settings[f"--ServerApp.{name}"] for name in expected} == expected
    assert (server.application, server.folder) == ("JupyterLab", workspace.resolve())
    assert (processes.steps, (workspace / "Home.md").exists()) == ([], True)
    assert lab.opened == result.stdout.split() * opens_browser


def test_jupyters_files_stay_in_the_home(run_cli, processes, home, port):
    run_cli("open", "--port", port)
    variables = ["JUPYTER_CONFIG_DIR", "JUPYTER_DATA_DIR", "JUPYTER_RUNTIME_DIR", "IPYTHONDIR"]
    variables += ["JUPYTERLAB_SETTINGS_DIR", "JUPYTERLAB_WORKSPACES_DIR"]
    paths = {processes.server.log, *(Path(processes.server.environment[name]) for name in variables)}
    assert [path.parent for path in paths] == [home.folder / "jupyter"] * 7


def test_exercise_opens_alone_after_its_kernel_has_run_the_earlier_solutions(
    run_cli, processes, lab, *, home, workspace, port
):
    processes.clusters = ["shop"]
    result = run_cli("93.2", "--yes", "--port", port)
    url = f"http://127.0.0.1:{port}"
    assert lab.opened == result.stdout.split() == [address(home, url, "93.2.ipynb")]
    assert processes.server.settings["--ServerApp.open_browser"] == "False"
    assert processes.steps == ["<remove lesson 93>", "begun = 1"]
    assert processes.kernels == [(workspace, "93", "aurora-lab-lesson-93")]
    session = {"path": "93.2.ipynb", "name": "93.2.ipynb", "type": "notebook", "kernel": {"name": "python3"}}
    assert lab.sessions == [(f"{url}/api/sessions", session)]
    assert lab.channels == [str(home.folder / "jupyter/runtime/kernel-k1.json"), "start", "stop"]
    assert lab.code == [
        f"__import__('os').environ.update({{'{APP_ID_VARIABLE}': 'aurora-lab-lesson-93'}})",
        "given_1 = 1",
        "answer_1 = 1",
        ASSERT_DISCONNECTED,
        f"del __import__('os').environ['{APP_ID_VARIABLE}']",
        "globals().pop('answer_1', None);",
    ]
    title, *cells = notebooks.read(workspace / "93.2.ipynb").cells
    assert title.source.startswith(f"# 93.2, alone\n\nThis is a part of [lesson 93]({FILE_NAME}).")
    assert [cell.id for cell in cells] == ["heading-2", "given-2", "answer-93-2", "check-93-2"]


@pytest.mark.usefixtures("running")
def test_last_exercise_ends_at_its_check_and_is_never_overwritten(run_cli, workspace):
    run_cli("93.3")
    path = workspace / "93.3.ipynb"
    assert notebooks.read(path).cells[-1].id == "check-93-3"
    path.write_text("my work")
    assert (run_cli("93.3").exit_code, path.read_text()) == (0, "my work")


@pytest.mark.extended
@pytest.mark.usefixtures("running")
@pytest.mark.parametrize(
    ("release", "notices"), [(None, []), ("0.0.1", [open_module.OUTDATED_SERVER_MESSAGE])]
)
def test_running_jupyterlab_of_the_workspace_is_reused(
    run_cli, processes, lab, *, home, workspace, release, notices
):
    lab.release = release or lab.release
    result = run_cli("open")
    assert lab.opened == result.stdout.split() == [address(home, RUNNING_URL, "Home.md")]
    assert result.stderr.splitlines()[1:] == [*notices, "JupyterLab is already running at:"]
    assert (processes.server, (workspace / "Home.md").exists()) == (None, True)


@pytest.mark.usefixtures("running")
def test_error_in_a_solution_is_reported_and_the_exercise_still_opens(run_cli, lab):
    lab.errors = {"answer_1 = 1": "no such name"}
    result = run_cli("93.2")
    assert "\n  NameError: no such name\n" in result.stderr
    assert (result.exit_code, lab.sessions[0][0]) == (0, f"{RUNNING_URL}api/sessions")


@pytest.mark.extended
@pytest.mark.usefixtures("running")
@pytest.mark.parametrize(
    ("error", "message"),
    [
        (
            TimeoutError("no reply"),
            "The notebook's kernel isn't responding (no reply). Run the command again.",
        ),
        (RuntimeError("it died"), "The notebook's kernel isn't responding (it died). Run the command again."),
        (OSError("no socket"), "no socket"),
        ("unsafe", "93.2 wasn't set up, because the first cell failed. NameError: unsafe"),
    ],
)
def test_kernel_that_fails_gets_one_error_and_is_disconnected(run_cli, lab, error, message):
    lab.errors = {"given_1 = 1": error}
    result = run_cli("93.2")
    assert result.stderr.splitlines()[-1] == f"aurora-lab: {message}"
    assert (lab.channels[-1], lab.opened) == ("stop", [])


@pytest.mark.extended
@pytest.mark.parametrize(
    ("response", "cause"),
    [(OSError("refused"), "refused"), (ValueError("no JSON"), "no JSON"), ({}, "'kernel'")],
)
def test_new_jupyterlab_stays_open_if_it_starts_no_kernel(run_cli, lab, *, home, port, response, cause):
    lab.session_response = response
    result = run_cli("93.2", "--port", port)
    log = home.folder / "jupyter" / "jupyter.log"
    assert f"JupyterLab didn't start a kernel ({cause}). See its log: {log}" in result.stderr.splitlines()
    assert (result.exit_code, len(lab.opened)) == (0, 1)


def test_due_review_is_announced(run_cli, monkeypatch, port):
    patch_everywhere(monkeypatch, home_page, write_home_page=lambda *_: ("", "2 questions are due"))
    assert "2 questions are due: `aurora-lab review`" in run_cli("open", "--port", port).stderr.splitlines()


def test_renamed_home_page_is_announced_without_a_hint_at_the_review(run_cli, monkeypatch, port):
    patch_everywhere(monkeypatch, home_page, write_home_page=lambda *_: ("Renamed.", ""))
    stderr = run_cli("open", "--port", port).stderr
    assert "Renamed." in stderr.splitlines()
    assert "aurora-lab review" not in stderr


def test_lesson_opens_even_if_the_home_page_cannot_be_written(run_cli, monkeypatch, port):
    def fail(*_):
        raise PermissionError

    patch_everywhere(monkeypatch, home_page, write_home_page=fail)
    result = run_cli("93", "--port", port)
    assert (result.exit_code, "aurora-lab review" in result.stderr) == (0, False)


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        (OSError(errno.ENOSPC, "No space"), "the disk is full"),
        (OSError(errno.EROFS, "Read-only file system"), "read-only file system"),
        (OSError("Odd"), "odd"),
    ],
)
def test_workspace_that_cannot_be_written_is_named_with_the_cause(
    run_cli, monkeypatch, workspace, error, reason
):
    def fail(*_):
        raise error

    monkeypatch.setattr(Workspace, "refresh", fail)
    assert (
        f"{workspace} cannot be written ({reason}). Choose another with --workspace." in run_cli("93").stderr
    )
