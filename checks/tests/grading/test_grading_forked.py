"""Kernels and regions that are forked: like those that are started, and ignorant of whoever was there before."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import sysconfig
import textwrap
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import psutil
import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.emulator.client import launchers
from aurora_lab.emulator.runtime.processes import is_alive
from aurora_lab.grader import aws_server, bytecode
from aurora_lab.grader.forked import SharedResources, fork_program, sharing
from aurora_lab.grader.fresh_region import fresh_region
from aurora_lab.grader.kernel import GradingKernel
from aurora_lab.grader.sandbox import process as sandbox
from aurora_lab.grader.sandbox.base import SandboxError, SandboxJob, visible_paths
from aurora_lab.grader.sandbox.factory import create_sandbox
from aurora_lab.grader.submission_environment import SubmissionEnvironment
from support.commands import run_command
from support.live.region import eventually

GRADING = pytest.mark.ci("long scenes", unless="aurora_lab/grader/")
REAL = Path(sysconfig.get_path("scripts")) / "aws"

pytestmark = [
    pytest.mark.user,
    pytest.mark.skipif(sys.platform != "linux", reason="the fork server is for Linux"),
]


class Notebook:
    """Runs cells and returns what they print."""

    def __init__(self, kernel: GradingKernel) -> None:
        self._kernel = kernel

    def __call__(self, source: str) -> str:
        kernel, printed = self._kernel, []
        request = kernel.kc.execute(textwrap.dedent(source))
        while True:
            message = kernel.get_message("iopub", timeout=60)
            if message["parent_header"].get("msg_id") != request:
                continue
            content = message["content"]
            assert message["msg_type"] != "error", content["evalue"]
            if content.get("execution_state") == "idle":
                return "".join(printed)
            printed.append(content.get("text", ""))


@pytest.fixture(scope="module")
def place(shared_fork_server: SharedResources) -> Iterator[SubmissionEnvironment]:
    """A submission's place, in which kernels are started."""
    with ExitStack() as stack:
        region = stack.enter_context(fresh_region(1000.0, "embedded", shared_fork_server))
        try:
            sandbox = create_sandbox("user", shared_fork_server)
        except SandboxError:
            sandbox = create_sandbox("limits", shared_fork_server)
        stack.callback(sandbox.close)
        guest = SubmissionEnvironment(region, sandbox, load_lesson(find_places().checks_path("05")))
        stack.callback(guest.close)
        yield guest


@pytest.fixture(scope="module")
def notebook(place: SubmissionEnvironment) -> Iterator[Notebook]:
    with pytest.MonkeyPatch.context() as patch:
        # This machine may have version 2 of the AWS CLI, which would be taken instead.
        patch.setattr(launchers, "find_aws_cli", lambda _: None)
        kernel = place.start_kernel()
    yield Notebook(kernel)
    kernel.close()


def test_a_kernel_was_forked(notebook: Notebook) -> None:
    assert notebook("print(open('/proc/self/comm').read().strip())") == "aurora-kernel\n"


def test_a_kernel_finds_nothing_of_its_grader_in_its_memory(
    notebook: Notebook, grader_secret: tuple[str, str]
) -> None:
    backwards = [word.encode()[::-1] for word in (grader_secret[1], "nobody-has-ever-known-this-4711")]
    look = f"""
        needles = [bytes(reversed(word)) for word in {backwards!r}]
        found = [0, 0]
        with open("/proc/self/maps") as maps, open("/proc/self/mem", "rb", 0) as memory:
            for line in maps:
                bounds, rights = line.split()[:2]
                if rights.startswith("rw"):
                    first, last = (int(part, 16) for part in bounds.split("-"))
                    memory.seek(first)
                    try:
                        text = memory.read(last - first)
                    except OSError:
                        continue
                    found = [count + text.count(needle) for count, needle in zip(found, needles)]
        print(*found)
        """
    found, nothing = notebook(look).split()
    assert found == nothing  # the needles themselves are in memory
    assert grader_secret[0] not in notebook("import os; print(os.environ, open('/proc/self/environ').read())")


def test_a_learners_own_modules_can_be_imported(notebook: Notebook) -> None:
    said = notebook("open('mine.py', 'w').write('word = 5')\nimport mine\nprint(mine.word, __name__)")
    assert said == "5 __main__\n"


def test_boto3_begins_with_the_learners_settings(notebook: Notebook) -> None:
    """Its default session was made before there was a learner."""
    said = notebook(
        """
        import os, boto3
        assert boto3.client("rds").meta.endpoint_url == os.environ["AWS_ENDPOINT_URL"]
        print(boto3.client("rds").describe_db_clusters()["DBClusters"])
        boto3.DEFAULT_SESSION = None
        os.environ["AWS_REGION"] = os.environ["AWS_DEFAULT_REGION"] = "eu-west-1"
        print(boto3.client("rds").meta.region_name)
        """
    )
    assert said == "[]\neu-west-1\n"


def test_a_child_ends_as_a_program_does(shared_fork_server: SharedResources, tmp_path: Path) -> None:
    """What it has registered for its end is run, threads are waited for, and what it has printed is written."""
    statement = """
import atexit, concurrent.futures, threading, time
pool = concurrent.futures.ThreadPoolExecutor(1)  # which nobody shuts down
pool.submit(int)
atexit.register(print, "registered")
threading.Thread(target=lambda: (time.sleep(0.2), print("thread"))).start()
print("main")"""
    assert shared_fork_server.fork_server_socket is not None
    with (tmp_path / "said").open("wb") as said:
        command = ["timeit", "-n1", "-r1", statement]
        child = fork_program(
            shared_fork_server.fork_server_socket,
            command,
            tmp_path,
            {"PATH": os.environ["PATH"]},
            (said.fileno(),) * 2,
        )
        assert child.wait(30) == 0
        eventually(lambda: not psutil.pid_exists(child.pid), "it has gone")
    lines = (tmp_path / "said").read_text().splitlines()
    assert [line for line in lines if "loop" not in line] == ["main", "thread", "registered"]


def test_a_child_that_fails_has_said_why_when_its_exit_code_comes(
    shared_fork_server: SharedResources, tmp_path: Path
) -> None:
    assert shared_fork_server.fork_server_socket is not None
    with (tmp_path / "said").open("wb") as said:
        command, files = ["no_such_module"], (said.fileno(),) * 2
        child = fork_program(
            shared_fork_server.fork_server_socket, command, tmp_path, {}, files, ends_with_server=True
        )
        assert child.wait(30) == 1
    assert "No module named 'no_such_module'" in (tmp_path / "said").read_text()


@pytest.fixture(scope="module")
def calls(notebook: Notebook) -> dict[str, list[Any]]:
    """What came of calls of `aws`, and of the same calls of the AWS CLI itself."""
    text = notebook(
        f"""
        import json, os, shutil, subprocess
        json.dump({{"DBClusterIdentifier": "from-a-file"}}, open("in.json", "w"))
        commands = {{
            "version": ["--version"],
            "answer": ["rds", "describe-db-clusters", "--output", "text"],
            "error": ["rds", "describe-db-clusters", "--db-cluster-identifier", "no\\u00e9"],
            "usage": ["rds", "describe-nothing"],
            "file": ["rds", "describe-db-clusters", "--cli-input-json", "file://in.json"],
            "input": ["rds", "describe-db-clusters", "--cli-input-json", "file:///dev/stdin"],
        }}
        found = {{}}
        for name, command in commands.items():
            found[name] = []
            for program in (shutil.which("aws"), {str(REAL)!r}):
                done = subprocess.run([program, *command], input='{{"DBClusterIdentifier": "piped"}}',
                                      capture_output=True, text=True, env={{**os.environ, "TZ": "UTC"}})
                found[name].append([done.returncode, done.stdout[-400:], done.stderr[-400:]])
        print(json.dumps(found))
        """
    )
    return dict(json.loads(text))


@pytest.mark.parametrize("name", ["version", "answer", "error", "usage", "file", "input"])
def test_aws_says_what_the_aws_cli_says(name: str, calls: dict[str, list[Any]]) -> None:
    ours, real = calls[name]
    assert ours == real
    assert "Traceback" not in real[2]


@pytest.mark.ci("version 2 of the AWS CLI")
def test_version_2_of_the_aws_cli_is_taken_where_the_system_has_it(
    place: SubmissionEnvironment, aws_cli_v2: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # As if it were in one of the system's folders.
    monkeypatch.setattr(launchers, "find_aws_cli", lambda _: aws_cli_v2)
    monkeypatch.setattr(sandbox, "visible_paths", lambda: [*visible_paths(), Path(aws_cli_v2).parents[1]])
    kernel = place.start_kernel()
    try:
        said = Notebook(kernel)("!aws --version; aws sts get-caller-identity --query Account --output text")
    finally:
        kernel.close()
    assert "aws-cli/2." in said
    assert said.endswith("123456789012\r\n")


def test_signals_reach_a_call(notebook: Notebook) -> None:
    text = notebook(
        """
        import json, os, signal, socket, subprocess, time
        silent = socket.create_server(("127.0.0.1", 0))
        silent.settimeout(30)
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        own, codes = open("/proc/self/cmdline").read(), []
        def is_call(pid):
            try:
                if open(f"/proc/{pid}/comm").read().strip() != "aws":
                    return False
                # The fork server's, from which both were forked.
                return open(f"/proc/{pid}/cmdline").read() == own
            except OSError:
                return False
        def calls():
            return [pid for pid in os.listdir("/proc") if pid.isdigit() and is_call(pid)]
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGKILL):
            call = subprocess.Popen(["aws", "rds", "describe-db-clusters", "--endpoint-url", url],
                                    stdout=subprocess.DEVNULL)
            connection, _ = silent.accept()
            call.send_signal(number)
            codes.append(call.wait(30))
            connection.close()
        deadline = time.monotonic() + 30
        while calls() and time.monotonic() < deadline:
            time.sleep(0.01)
        print(json.dumps([codes, calls()]))
        """
    )
    codes, left = json.loads(text)
    assert codes == [130, -15, -9]
    assert left == []


def test_without_its_server_aws_is_the_aws_cli(tmp_path: Path) -> None:
    aws_server.install_client(tmp_path, tmp_path / "no-socket", REAL)
    done = run_command([tmp_path / "aws", "--version"], check=True, timeout=None)
    assert done.stdout.startswith("aws-cli/")


def test_without_the_fork_server_kernels_are_started(tmp_path: Path) -> None:
    sandbox = create_sandbox("limits", SharedResources(None, tmp_path / "no-socket"))
    job = SandboxJob([sys.executable, "-c", "raise SystemExit(7)"], {}, tmp_path, (tmp_path,), tmp_path)
    kernel = sandbox.start(job)
    try:
        eventually(lambda: not kernel.is_alive(), "it has ended")
        assert "exit code 7" in kernel.exit_reason()
    finally:
        kernel.terminate()


@GRADING
def test_regions_share_one_template_and_its_maker_leaves_nothing() -> None:
    with sharing("embedded") as shared:
        assert shared.templates is not None
        assert shared.fork_server_socket is not None
        made = sorted(shared.templates.iterdir())
        with fresh_region(1000.0, "embedded", shared):
            assert sorted(shared.templates.iterdir()) == made
            kept = [path for path in made if path.name != ".lock"]
            assert len(kept) == 2  # a cluster template and a certificate authority
        (server,) = _named(str(shared.fork_server_socket))
    assert not server.is_running()
    assert not shared.templates.exists()


@pytest.mark.ci("long scenes")
def test_a_region_ends_with_a_grader_that_is_killed() -> None:
    program = """
        import signal
        from aurora_lab.grader.forked import sharing
        from aurora_lab.grader.fresh_region import fresh_region
        with sharing("embedded") as shared, fresh_region(1000.0, "embedded", shared) as region:
            print(region.info.pid, shared.templates, region.home.folder, flush=True)
            signal.pause()
        """
    command = [sys.executable, "-c", textwrap.dedent(program)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as grader:
        assert grader.stdout is not None
        pid, templates, home = grader.stdout.readline().split()
        region = psutil.Process(int(pid))
        assert is_alive(region)
        grader.kill()
    eventually(lambda: not is_alive(region), "the region has ended")
    # Whoever is killed cannot clear up; the folders are small, and whoever runs this test does it.
    for folder in (Path(templates).parent, Path(home).parent):
        shutil.rmtree(folder)


def _named(argument: str) -> list[psutil.Process]:
    found = [item for item in psutil.process_iter(["cmdline"]) if argument in (item.info["cmdline"] or [])]
    return [item for item in found if item.ppid() not in {other.pid for other in found}]


@pytest.mark.root
def test_what_is_held_in_memory_is_limited_and_nobody_elses(tmp_path: Path) -> None:
    program = """
        import os, sys
        from pathlib import Path
        from aurora_lab.grader.forkserver import mount_private_tmpfs
        folder = Path(sys.argv[1])
        mount_private_tmpfs(folder, 1 << 20)
        if not os.path.ismount(folder):
            sys.exit("this machine allows no mounts")
        try:
            (folder / "rows").write_bytes(bytes(2 << 20))
        except OSError as error:
            print(error.strerror)
        """
    command = [sys.executable, "-c", textwrap.dedent(program), str(tmp_path / "data")]
    done = run_command(command, timeout=None)
    if "allows no mounts" in done.stderr:
        pytest.skip("this machine allows no mounts")
    assert done.stdout == "No space left on device\n", done.stderr
    assert list((tmp_path / "data").iterdir()) == []


@GRADING
def test_what_kernels_import_is_compiled_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Also where whoever grades writes no bytecode: each kernel would compile matplotlib anew, for two seconds."""
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    # Not beside the packages: other tests use them now.
    monkeypatch.setenv("PYTHONPYCACHEPREFIX", str(tmp_path))
    monkeypatch.setattr(bytecode, "_find_uncompiled_package", {bytecode.PLOTTING_PACKAGE: tmp_path}.get)
    bytecode.compile_packages()
    assert list(tmp_path.rglob("figure.*.pyc"))
