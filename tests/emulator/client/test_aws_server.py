"""Tests the `aws` command of lessons and its server, with a small program in place of the AWS CLI."""

import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.client import aws_server
from aurora_lab.emulator.client.aws_server import CliRequest, install_client
from support.commands import run_command
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

needs_server = pytest.mark.skipif(
    sys.platform != "linux" or " " in sys.executable,
    reason="the server needs Linux, and a Python whose path fits into a shebang line",
)

FAKE_DRIVER = """
import json, os, signal, sys, tempfile, time
from types import SimpleNamespace

class Anything:
    def __getattr__(self, name): return self
    def __getitem__(self, name): return self
    def __call__(self, *arguments, **options): return self

def create_clidriver():
    driver = Anything()
    driver.pid = os.getpid()
    return driver

def main():
    if sys.argv[1] == "run":
        return eval(sys.argv[2])
    facts = {
        "arguments": sys.argv,
        "variables": {name: os.environ.get(name) for name in ("NOTE", "SERVER_ONLY")},
        "data": os.environ["AWS_DATA_PATH"],
        "folder": os.getcwd(),
        "temporary": tempfile.gettempdir(),
        "umask": os.umask(0),
        "zone": time.tzname[0],
        "input": sys.stdin.read(),
        "name": open("/proc/self/comm").read().strip(),
        "preloaded": create_clidriver().pid != os.getpid(),
        "streams": [[stream.encoding, stream.errors] for stream in (sys.stdin, sys.stdout, sys.stderr)],
    }
    print(json.dumps(facts))
    sys.stderr.write("no newline")
    return 7
"""
WAIT = "print(os.getpid(), flush=True) or [time.sleep(0.01) for _ in range(30_000)]"
USUAL_CONFIG = {"AWS_CONFIG_FILE": "config", "AWS_SHARED_CREDENTIALS_FILE": "config"}


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    """A folder with the client `aws`, whose server is running, and with the program that it falls back to."""
    with temporary_server_folder() as temporary:
        folder = temporary.resolve()
        (folder / "awscli").mkdir()
        (folder / "awscli" / "__init__.py").touch()
        (folder / "awscli" / "clidriver.py").write_text(FAKE_DRIVER)
        (folder / "config").write_text(aws_server.LAB_CONFIG)
        (folder / "user/.aws/models").mkdir(parents=True)
        (folder / ".aws").mkdir()  # which most learners have
        (folder / "real").write_text('#!/bin/sh\necho "real $*"\n')
        (folder / "real").chmod(0o755)
        install_client(folder, folder / "socket", folder / "real")
        code = (
            f"import sys, tempfile; sys.path.insert(0, {str(folder)!r}); "
            "tempfile.gettempdir(); from aurora_lab.emulator.client import aws_server; "
            f"aws_server.serve(aws_server.listen(aws_server.Path({str(folder / 'socket')!r})))"
        )
        with subprocess.Popen([sys.executable, "-IB", "-c", code], env={"SERVER_ONLY": "1"}) as server:
            try:
                eventually(lambda: call(folder, "run", "0").stdout == "", "the server takes calls")
                yield folder
            finally:
                server.kill()


def call(folder: Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {"HOME": str(folder), **variables}
    return run_command([folder / "aws", *arguments], env=environment, cwd=folder, input="typed", umask=0o027)


@needs_server
def test_call_runs_with_everything_that_a_process_inherits_from_its_caller(folder):
    variables = {"NOTE": "a=b c", "TZ": "LAB-3", "TMPDIR": str(folder), "PYTHONDONTWRITEBYTECODE": "1"}
    variables["PYTHONUNBUFFERED"] = "1"
    result = call(folder, "rds", "", "two words", LC_ALL="C", **variables, **USUAL_CONFIG)
    assert (result.returncode, result.stderr) == (7, "no newline")
    assert json.loads(result.stdout) == {
        "arguments": ["aws", "rds", "", "two words"],
        "variables": {"NOTE": "a=b c", "SERVER_ONLY": None},
        "data": str(folder / "awscli" / "data"),
        "folder": str(folder),
        "temporary": str(folder),
        "umask": 0o027,
        "zone": "LAB",
        "input": "typed",
        "name": "aws",
        "preloaded": True,
        "streams": [
            ["utf-8", "surrogateescape"],
            ["utf-8", "surrogateescape"],
            ["utf-8", "backslashreplace"],
        ],
    }


@pytest.mark.extended
@needs_server
@pytest.mark.parametrize(
    "variables",
    [
        {"AWS_CONFIG_FILE": "config"},
        USUAL_CONFIG | {"AWS_CONFIG_FILE": "missing"},
        USUAL_CONFIG | {"AWS_CONFIG_FILE": "real"},
        USUAL_CONFIG | {"AWS_SHARED_CREDENTIALS_FILE": "real"},
        USUAL_CONFIG | {"AWS_PROFILE": "work"},
        USUAL_CONFIG | {"AWS_DEFAULT_PROFILE": "work"},
    ],
)
def test_call_with_settings_of_its_own_gets_a_new_driver(folder, variables):
    assert json.loads(call(folder, "rds", **variables).stdout)["preloaded"] is False


@needs_server
@pytest.mark.parametrize(
    ("argument", "variables"),
    [
        ("help", {}),
        ("rds", {"PYTHONWARNINGS": "error"}),
        ("rds", {"BOTO_CONFIG": "mine"}),
        ("rds", {"AWS_DATA_PATH": "models"}),
        ("rds", {"AWS_NEW_RETRIES": "true"}),
        ("rds", {"HOME": "user"}),
    ],
)
def test_call_that_needs_a_fresh_start_runs_the_real_program(folder, argument, variables):
    assert call(folder, argument, "last", **variables).stdout == f"real {argument} last\n"


@needs_server
@pytest.mark.parametrize(
    ("expression", "code", "error"),
    [
        ("sys.exit(3)", 3, ""),
        ("sys.exit()", 0, ""),
        ("sys.exit('text')", 1, ""),
        ("1 / 0", 255, "ZeroDivisionError: division by zero"),
        ("os.kill(os.getpid(), 9)", -signal.SIGKILL, ""),
        ("sys.stdout.close() or 4", 4, ""),
        ("__import__('atexit').register(sys.stderr.write, 'advice') and 5", 5, "advice"),
    ],
)
def test_command_ends_as_the_call_has_ended(folder, expression, code, error):
    result = call(folder, "run", expression)
    assert (result.returncode, result.stderr.strip().rpartition("\n")[2]) == (code, error)


@needs_server
@pytest.mark.parametrize(
    ("number", "code"),
    [(signal.SIGTERM, -signal.SIGTERM), (signal.SIGINT, 255), (signal.SIGKILL, -signal.SIGKILL)],
)
def test_signal_ends_the_call_while_other_calls_go_on(folder, number, code):
    with subprocess.Popen(
        [folder / "aws", "run", WAIT],
        env={"HOME": str(folder)},
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
    ) as client:
        try:
            pid = int(client.stdout.readline())
            assert call(folder, "run", "5").returncode == 5
            eventually(lambda: catches(client.pid, signal.SIGTERM), "the client forwards signals")
            client.send_signal(number)
            assert client.wait(60) == code
        finally:
            client.kill()
    eventually(lambda: not Path(f"/proc/{pid}").exists(), "the call has ended")


@needs_server
@pytest.mark.parametrize("arguments", ["rds <(echo)", "rds 5</dev/null"])
def test_call_with_a_further_descriptor_runs_the_real_program(folder, arguments):
    result = run_command(["bash", "-c", f"./aws {arguments}"], env={"HOME": str(folder)}, cwd=folder)
    assert result.stdout.startswith("real rds")


def catches(pid: int, number: int) -> bool:
    mask = Path(f"/proc/{pid}/status").read_text().partition("SigCgt:")[2].split()[0]
    return bool(int(mask, 16) >> (number - 1) & 1)


@needs_server
def test_request_without_descriptors_is_dropped_and_the_server_goes_on(folder):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(folder / "socket"))
        connection.sendall(b"1")
        assert connection.recv(1) == b""
    assert call(folder, "run", "5").returncode == 5


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"%12d" % 0, "out of range"),
        (b"%12d" % (4 * 2**20 + 1), "out of range"),
        (b"%12d" % (4 * 2**20), "closed the connection"),
        (b"%12d" % 1, "closed the connection"),
    ],
)
def test_empty_oversized_or_truncated_request_is_rejected(data, message):
    client, server = socket.socketpair()
    with server:
        with client:
            client.sendall(data)
        with pytest.raises(ValueError, match=message):
            CliRequest.read(server)


@pytest.mark.parametrize(
    ("python", "has_cli", "is_installed"),
    [
        ("/" + "p" * 193, True, True),
        ("/" + "p" * 194, True, False),
        ("/my python", True, False),
        ("/p", False, False),
    ],
    ids=["longest path", "too long", "space", "no AWS CLI"],
)
@needs_server
def test_client_is_installed_only_where_it_can_run(tmp_path, monkeypatch, python, has_cli, is_installed):
    monkeypatch.setattr(sys, "executable", python)
    install_client(tmp_path, tmp_path / "socket", tmp_path if has_cli else tmp_path / "missing")
    assert os.access(tmp_path / "aws", os.X_OK) == is_installed
