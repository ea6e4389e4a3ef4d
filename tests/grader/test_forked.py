"""Tests of the fork server: forked kernels, regions and `aws` calls behave like new processes.

They must also inherit no secrets from the grader.
"""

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
from aurora_lab.emulator.client import aws_server, launchers
from aurora_lab.emulator.runtime.processes import is_alive
from aurora_lab.grader import bytecode
from aurora_lab.grader.forked import SharedResources, fork_program, sharing
from aurora_lab.grader.fresh_region import fresh_region
from aurora_lab.grader.kernel import GradingKernel
from aurora_lab.grader.sandbox import paths
from aurora_lab.grader.sandbox.base import SandboxJob
from aurora_lab.grader.sandbox.factory import create_sandbox
from aurora_lab.grader.submission_environment import SubmissionEnvironment
from support.commands import run_command
from support.fakes.script import patch_everywhere
from support.grader.sandboxes import level_without_containers
from support.live.region import eventually

CI_ONLY = pytest.mark.slow
REAL_AWS_CLI = Path(sysconfig.get_path("scripts")) / "aws"

pytestmark = [
    pytest.mark.extended,
    pytest.mark.user,
    pytest.mark.skipif(sys.platform != "linux", reason="the fork server is for Linux"),
]


class CellRunner:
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
def environment(shared_fork_server: SharedResources) -> Iterator[SubmissionEnvironment]:
    """A submission's environment, in which kernels are started."""
    with ExitStack() as stack:
        region = stack.enter_context(fresh_region(1000.0, "embedded", shared_fork_server))
        sandbox = create_sandbox(level_without_containers(), shared_fork_server)
        stack.callback(sandbox.close)
        submission_environment = SubmissionEnvironment(
            region, sandbox, load_lesson(find_places().checks_path("05"))
        )
        stack.callback(submission_environment.close)
        yield submission_environment


@pytest.fixture(scope="module")
def run_cell(environment: SubmissionEnvironment) -> Iterator[CellRunner]:
    with pytest.MonkeyPatch.context() as patch:
        # If this machine has version 2 of the AWS CLI, the kernel would use that instead.
        patch_everywhere(patch, launchers, find_aws_cli=lambda _: None)
        kernel = environment.start_kernel()
    yield CellRunner(kernel)
    kernel.close()


def test_kernel_is_forked_from_fork_server(run_cell: CellRunner) -> None:
    assert run_cell("print(open('/proc/self/comm').read().strip())") == "aurora-kernel\n"


def test_kernel_memory_and_environment_contain_no_grader_secret(
    run_cell: CellRunner, grader_secret: tuple[str, str]
) -> None:
    reversed_words = [word.encode()[::-1] for word in (grader_secret[1], "nobody-has-ever-known-this-4711")]
    scan_memory = f"""
        needles = [bytes(reversed(word)) for word in {reversed_words!r}]
        counts = [0, 0]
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
                    counts = [count + text.count(needle) for count, needle in zip(counts, needles)]
        print(*counts)
        """
    secret_count, control_count = run_cell(scan_memory).split()
    # both search strings are in memory anyway, so a leaked secret would show as a higher count
    assert secret_count == control_count
    assert grader_secret[0] not in run_cell("import os; print(os.environ, open('/proc/self/environ').read())")


def test_kernel_imports_module_from_working_directory(run_cell: CellRunner) -> None:
    output = run_cell("open('mine.py', 'w').write('word = 5')\nimport mine\nprint(mine.word, __name__)")
    assert output == "5 __main__\n"


def test_preloaded_boto3_uses_kernel_environment_variables(run_cell: CellRunner) -> None:
    """The fork server created boto3's default session before these variables were set."""
    output = run_cell(
        """
        import os, boto3
        assert boto3.client("rds").meta.endpoint_url == os.environ["AWS_ENDPOINT_URL"]
        print(boto3.client("rds").describe_db_clusters()["DBClusters"])
        boto3.DEFAULT_SESSION = None
        os.environ["AWS_REGION"] = os.environ["AWS_DEFAULT_REGION"] = "eu-west-1"
        print(boto3.client("rds").meta.region_name)
        """
    )
    assert output == "[]\neu-west-1\n"


def test_forked_child_joins_threads_runs_atexit_and_flushes_output(
    shared_fork_server: SharedResources, tmp_path: Path
) -> None:
    statement = """
import atexit, concurrent.futures, threading, time
pool = concurrent.futures.ThreadPoolExecutor(1)  # which nobody shuts down
pool.submit(int)
atexit.register(print, "registered")
threading.Thread(target=lambda: (time.sleep(0.2), print("thread"))).start()
print("main")"""
    assert shared_fork_server.fork_server_socket is not None
    with (tmp_path / "output").open("wb") as log:
        command = ["timeit", "-n1", "-r1", statement]
        child = fork_program(
            shared_fork_server.fork_server_socket,
            command,
            tmp_path,
            {"PATH": os.environ["PATH"]},
            (log.fileno(),) * 2,
        )
        assert child.wait(30) == 0
        eventually(lambda: not psutil.pid_exists(child.pid), "the child process has exited")
    lines = (tmp_path / "output").read_text().splitlines()
    assert [line for line in lines if "loop" not in line] == ["main", "thread", "registered"]


def test_failing_child_writes_error_before_exit_code_is_reported(
    shared_fork_server: SharedResources, tmp_path: Path
) -> None:
    assert shared_fork_server.fork_server_socket is not None
    with (tmp_path / "output").open("wb") as log:
        command, files = ["no_such_module"], (log.fileno(),) * 2
        child = fork_program(
            shared_fork_server.fork_server_socket, command, tmp_path, {}, files, ends_with_server=True
        )
        assert child.wait(30) == 1
    assert "No module named 'no_such_module'" in (tmp_path / "output").read_text()


@pytest.fixture(scope="module")
def aws_results(run_cell: CellRunner) -> dict[str, list[Any]]:
    """For each command, the results of the forked `aws` and of the real AWS CLI."""
    text = run_cell(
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
        results = {{}}
        for name, command in commands.items():
            results[name] = []
            for program in (shutil.which("aws"), {str(REAL_AWS_CLI)!r}):
                done = subprocess.run([program, *command], input='{{"DBClusterIdentifier": "piped"}}',
                                      capture_output=True, text=True, env={{**os.environ, "TZ": "UTC"}})
                results[name].append([done.returncode, done.stdout[-400:], done.stderr[-400:]])
        print(json.dumps(results))
        """
    )
    return dict(json.loads(text))


@pytest.mark.parametrize("name", ["version", "answer", "error", "usage", "file", "input"])
def test_forked_aws_matches_real_cli_output_and_exit_code(
    name: str, aws_results: dict[str, list[Any]]
) -> None:
    forked, real = aws_results[name]
    assert forked == real
    assert "Traceback" not in real[2]


@pytest.mark.slow
def test_kernel_uses_aws_cli_v2_if_installed(
    environment: SubmissionEnvironment, aws_cli_v2: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Make the AWS CLI visible in the sandbox, as if it were installed in a system folder.
    monkeypatch.setattr(launchers, "find_aws_cli", lambda _: aws_cli_v2)
    monkeypatch.setattr(paths, "SYSTEM_FOLDERS", (*paths.SYSTEM_FOLDERS, str(Path(aws_cli_v2).parents[1])))
    kernel = environment.start_kernel()
    try:
        output = CellRunner(kernel)(
            "!aws --version; aws sts get-caller-identity --query Account --output text"
        )
    finally:
        kernel.close()
    assert "aws-cli/2." in output
    assert output.endswith("123456789012\r\n")


def test_signals_terminate_forked_aws_call_and_leave_no_process(run_cell: CellRunner) -> None:
    text = run_cell(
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
    codes, survivors = json.loads(text)
    assert codes == [130, -15, -9]
    assert survivors == []


@pytest.mark.skipif(sys.platform != "linux", reason="the client is installed only on Linux")
def test_aws_client_without_server_falls_back_to_real_cli(tmp_path: Path) -> None:
    aws_server.install_client(tmp_path, tmp_path / "no-socket", REAL_AWS_CLI)
    result = run_command([tmp_path / "aws", "--version"], check=True, timeout=None)
    assert result.stdout.startswith("aws-cli/")


def test_sandbox_without_fork_server_starts_ordinary_process(tmp_path: Path) -> None:
    sandbox = create_sandbox("limits", SharedResources(None, tmp_path / "no-socket"))
    job = SandboxJob([sys.executable, "-c", "raise SystemExit(7)"], {}, tmp_path, (tmp_path,), tmp_path)
    kernel = sandbox.start(job)
    try:
        eventually(lambda: not kernel.is_alive(), "the sandboxed process has exited")
        assert "exit code 7" in kernel.exit_reason()
    finally:
        kernel.terminate()


@CI_ONLY
def test_regions_reuse_shared_templates_which_are_removed_on_exit() -> None:
    with sharing("embedded") as shared:
        assert shared.templates is not None
        assert shared.fork_server_socket is not None
        entries = sorted(shared.templates.iterdir())
        with fresh_region(1000.0, "embedded", shared):
            assert sorted(shared.templates.iterdir()) == entries
            templates = [path for path in entries if path.name != ".lock"]
            assert len(templates) == 2  # a cluster template and a certificate authority
        (server,) = _root_processes_with_argument(str(shared.fork_server_socket))
    assert not server.is_running()
    assert not shared.templates.exists()


@pytest.mark.slow
def test_region_exits_when_grader_is_killed() -> None:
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
    # The killed grader couldn't delete its folders.
    for folder in (Path(templates).parent, Path(home).parent):
        shutil.rmtree(folder)


def _root_processes_with_argument(argument: str) -> list[psutil.Process]:
    matches = [item for item in psutil.process_iter(["cmdline"]) if argument in (item.info["cmdline"] or [])]
    return [item for item in matches if item.ppid() not in {other.pid for other in matches}]


@pytest.mark.root
def test_private_tmpfs_is_size_limited_and_invisible_to_other_processes(tmp_path: Path) -> None:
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
    result = run_command(command, timeout=None)
    if "allows no mounts" in result.stderr:
        pytest.skip("this machine allows no mounts")
    assert result.stdout == "No space left on device\n", result.stderr
    assert list((tmp_path / "data").iterdir()) == []


@CI_ONLY
def test_kernel_packages_are_precompiled_despite_dont_write_bytecode(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise every kernel would spend two seconds compiling matplotlib."""
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    # Keep the bytecode away from the installed packages, which other tests are using.
    monkeypatch.setenv("PYTHONPYCACHEPREFIX", str(tmp_path))
    monkeypatch.setattr(bytecode, "_find_uncompiled_package", {bytecode.PLOTTING_PACKAGE: tmp_path}.get)
    bytecode.compile_packages()
    assert list(tmp_path.rglob("figure.*.pyc"))
