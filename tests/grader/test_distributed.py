"""Tests of grading on a Dask cluster that is set up as the manual says, but on loopback."""

import json
import os
import re
import shlex
import shutil
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from aurora_lab.course.places import find_places
from aurora_lab.grader.distributed import SETUP_HELP, UV_RUN
from support import ROOT
from support.commands import run_command
from support.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]

MAKE_KEY, _, START_SCHEDULER, START_WORKER, _ = SETUP_HELP.strip().splitlines()[1:]
KEY_FILE = ".aurora-lab-dask.pem"
NO_SANDBOX = """
from aurora_lab.grader import distributed

def refuse(*_):
    raise distributed.SandboxError("namespaces are forbidden")

distributed.grade_notebooks = refuse
"""


def make_key(home: Path) -> dict[str, str]:
    """Return the environment that `uv run --env-file` gives a command, but with a new key in `home`."""
    home.mkdir()
    run_command(["sh", "-c", MAKE_KEY], env={**os.environ, "HOME": str(home)}, check=True)
    settings = (ROOT / UV_RUN.split()[-1]).read_text().replace("${HOME}", str(home))
    return {**os.environ, **dict(line.split("=") for line in shlex.split(settings, comments=True))}


class Cluster(ExitStack):
    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder = folder
        self.environment = make_key(folder / "teacher")
        self.address = ""

    def start_scheduler(self, *options: str, **settings: str) -> None:
        self.address = self._start(START_SCHEDULER, ["--port", "0", *options], settings, "Scheduler at")

    def start_worker(self, *options: str, **settings: str) -> str:
        command = START_WORKER.replace("tls://SCHEDULER:8786", self.address)
        return self._start(command, options, settings, "Start worker at", "Registered to")

    def _start(self, command, options, settings, *lines: str) -> str:
        """Wait for these lines of the log, and return the address in the first."""
        arguments = [*shlex.split(command.replace(UV_RUN, "")), "--host", "127.0.0.1", *options]
        log = self.folder / f"{len(list(self.folder.glob('*.log')))}.log"
        process = subprocess.Popen(
            [sys.executable, "-m", *arguments],
            stderr=self.enter_context(log.open("wb")),
            cwd=self.folder,
            env=self.environment | settings,
        )
        self.callback(process.wait, 30)
        self.callback(process.terminate)
        patterns = [re.compile(rf"{line}: +(\S+)\n") for line in lines]
        matches = [eventually(lambda p=p: p.search(log.read_text()), p.pattern, 60.0) for p in patterns]
        return matches[0][1]

    def grade(self, *options, environment=None) -> subprocess.CompletedProcess[str]:
        """The command gets its own process, because a Dask client that can't connect leaves its thread behind."""
        command = [sys.executable, "-m", "aurora_lab.cli", "grade", "class", "--on", self.address, *options]
        return run_command(command, cwd=self.folder, env=environment or self.environment, timeout=300)

    def submit(self, learner: str, notebook: Path) -> None:
        (folder := self.folder / "class" / learner).mkdir(parents=True)
        shutil.copy(notebook, folder)


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path) as started:
        started.submit("ann", find_places().solved_notebook_path("00"))
        yield started


def test_dask_workers_grade_class_and_command_prints_all_points(cluster):
    for number in range(10):  # more submissions than fit into one worker's batch
        cluster.submit(f"learner{number}", find_places().notebook_path("00"))
    cluster.start_scheduler()
    cluster.start_worker()
    cluster.start_worker()
    result = cluster.grade("--report", "grades")
    assert result.returncode == 0, result.stderr
    assert result.stdout.count(": 6 of 6 points") == 1
    assert result.stdout.count(": 0 of 6 points") == 10
    (sandbox,) = re.findall(r"A worker's sandbox: (.+)\.", result.stderr)
    assert json.dumps(sandbox) in (cluster.folder / "grades/grades.json").read_text()


def test_worker_without_a_sandbox_changes_no_grade(cluster):
    cluster.submit("bo", find_places().notebook_path("00"))
    (preload := cluster.folder / "no_sandbox.py").write_text(NO_SANDBOX)
    cluster.start_scheduler()
    broken = cluster.start_worker("--preload", str(preload))
    notice = f"The worker {broken} has no sandbox, and grades nothing: namespaces are forbidden"
    cluster.start_worker()
    result = cluster.grade("--report", "grades")
    assert (result.returncode, result.stderr.count(notice)) == (0, 1), result.stderr
    assert sorted(re.findall(r"(\d) of 6 points", result.stdout)) == ["0", "6"]

    grades = cluster.folder / "grades/grades.json"
    before = grades.read_text()
    cluster.close()
    cluster.start_scheduler()
    broken = cluster.start_worker("--preload", str(preload))
    result = cluster.grade("--report", "grades", "--again")
    assert (result.returncode, result.stdout, grades.read_text()) == (1, "", before)
    assert f"The worker {broken} has no sandbox" in result.stderr
    assert "No worker has a sandbox" in result.stderr


def is_admitted(address: str, key: Path | None) -> bool:
    """Return whether a server greets a client that has this key, and that accepts any server."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if key:
        context.load_cert_chain(key)
    try:
        with context.wrap_socket(socket.create_connection(("127.0.0.1", urlsplit(address).port), 30)) as tls:
            return bool(tls.recv(1))
    except ssl.SSLError, ConnectionError:
        return False


@pytest.mark.extended
def test_scheduler_worker_and_nanny_admit_only_the_teachers_key(cluster):
    stranger = make_key(cluster.folder / "stranger")
    cluster.start_scheduler()
    worker = cluster.start_worker()
    (nanny,) = re.findall(r"Start Nanny at: '(.+)'", (cluster.folder / "1.log").read_text())
    keys = [cluster.folder / "teacher" / KEY_FILE, cluster.folder / "stranger" / KEY_FILE, None]
    assert keys[0].stat().st_mode & 0o077 == 0
    for address in (cluster.address, worker, nanny):
        assert [is_admitted(address, key) for key in keys] == [True, False, False]
    for environment in (stranger, os.environ):
        result = cluster.grade(environment=environment)
        assert (result.returncode, result.stdout) == (1, "")
        assert "do both machines have the same key?" in result.stderr


@pytest.mark.parametrize(
    ("role", "name", "value"),
    [
        pytest.param(
            "scheduler",
            "SCHEDULER__HTTP__ROUTES",
            "['distributed.http.scheduler.info']",
            marks=pytest.mark.extended,
        ),
        ("scheduler", "COMM__REQUIRE_ENCRYPTION", "False"),
        ("worker", "WORKER__HTTP__ROUTES", "['distributed.http.worker.prometheus']"),
        ("worker", "COMM__REQUIRE_ENCRYPTION", "False"),
    ],
)
def test_scheduler_or_worker_that_offers_anything_without_the_key_is_refused(cluster, role, name, value):
    settings = {"scheduler": {}, "worker": {}, role: {f"DASK_DISTRIBUTED__{name}": value}}
    cluster.start_scheduler(**settings["scheduler"])
    addresses = {"scheduler": cluster.address, "worker": cluster.start_worker(**settings["worker"])}
    result = cluster.grade()
    assert (result.returncode, result.stdout) == (1, "")
    assert f"Strangers could use {addresses[role]}: " in result.stderr
    assert SETUP_HELP in result.stderr


def test_scheduler_without_workers_prints_hint_and_times_out(cluster):
    cluster.start_scheduler()
    program = (
        "from aurora_lab.cli.main import main; from aurora_lab.grader import distributed;"
        "distributed.NOTIFY_AFTER_SECONDS, distributed.WORKER_TIMEOUT_SECONDS = 0.2, 0.6; main()"
    )
    command = [sys.executable, "-c", program, "grade", "class", "--on", cluster.address, "--jobs", "2"]
    result = run_command(command, cwd=cluster.folder, env=cluster.environment)
    assert result.returncode == 1
    assert "--jobs doesn't apply with --on" in result.stderr
    hint, error = result.stderr.strip().splitlines()[-2:]
    assert hint.endswith(START_WORKER.strip().replace("tls://SCHEDULER:8786", cluster.address))
    assert "no workers for 0.01 minutes" in error


def test_unreachable_scheduler_prints_error(cluster):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        cluster.address = f"tls://127.0.0.1:{closed.getsockname()[1]}"
        result = cluster.grade()
    assert result.returncode == 1
    assert f"Can't connect to a Dask scheduler at {cluster.address}" in result.stderr
