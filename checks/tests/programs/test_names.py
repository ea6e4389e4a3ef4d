"""How a program that the drill starts finds the region's endpoints by name."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from pathlib import Path

import pytest

from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.testing import mysql_client
from aurora_lab.testing.name_resolution import (
    ResolutionStrategy,
    can_resolve,
    nss_wrapper_strategy,
    per_driver_strategy,
    private_hosts_strategy,
    resolvable_endpoints,
)

NAME, ADDRESS = "shop.cluster-abc.us-west-2.rds.amazonaws.com", "127.83.1.2"
PYTHON = (sys.executable, "-c", f"import socket; print(socket.gethostbyname('{NAME}'))")
PYTHON_PATCHED = (sys.executable, "-c", f"import socket; print(socket.getaddrinfo('{NAME}', 5432)[0][4][0])")
NODE = ("node", "-e", f"require('node:dns').lookup('{NAME}', (error, address) => console.log(address))")

SHARES = """
import signal, sys
from pathlib import Path
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.testing import name_resolution as names

shared, name, address = sys.argv[1:]
hosts_file.HOSTS_PATH = Path(shared)
names.private_hosts_strategy = names.nss_wrapper_strategy = lambda *_: None  # as in most containers
names._can_edit_container_hosts = lambda: True
with names.resolvable_endpoints({name: address}, {}) as way:
    print(way.name, flush=True)
    signal.pause()
"""


def answer(
    way: ResolutionStrategy, command: Sequence[str], environment: Mapping[str, str] = os.environ
) -> str:
    done = subprocess.run(
        [*way.command_prefix, *command],
        env={**environment, **way.variables},
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
    )
    return done.stdout.strip() or done.stderr


@pytest.mark.user
def test_a_program_finds_endpoints_and_the_rest_of_the_hosts_file() -> None:
    with resolvable_endpoints({NAME: ADDRESS}, os.environ) as way:
        # Where only the settings for drivers work, `getaddrinfo` is what they reach.
        assert answer(way, PYTHON_PATCHED) == ADDRESS
        local = (sys.executable, "-c", "import socket; print(socket.gethostbyname('localhost'))")
        assert answer(way, local) == "127.0.0.1"
    assert NAME not in Path("/etc/hosts").read_text(encoding="utf-8")


@pytest.mark.user
def test_its_own_hosts_file_changes_nothing_else(tmp_path: Path) -> None:
    file = tmp_path / "hosts"
    file.write_text(f"{ADDRESS} {NAME}\n", encoding="utf-8")
    way = private_hosts_strategy(file)
    if way is None or not can_resolve(way, NAME, ADDRESS, os.environ):
        pytest.skip("this system lets nobody have a mount of their own")
    who = (sys.executable, "-c", "import os; print(os.getuid(), os.getgid(), os.getcwd())")
    assert answer(way, who) == answer(ResolutionStrategy("as it is"), who)
    assert "No such file" in answer(way, ["/no/such/program"])


def test_the_drivers_of_python_and_node_find_them_without_any_mount(tmp_path: Path) -> None:
    file = tmp_path / "hosts"
    file.write_text(f"# ours\n{ADDRESS} {NAME} other\n", encoding="utf-8")
    way = per_driver_strategy(file, ADDRESS, os.environ)
    assert answer(way, PYTHON_PATCHED) == ADDRESS
    if shutil.which("node"):
        assert answer(way, NODE) == ADDRESS
    assert f"-Djdk.net.hosts.file={file}" in way.variables["JAVA_TOOL_OPTIONS"]


def test_a_preloaded_library_reads_the_file(tmp_path: Path) -> None:
    file = tmp_path / "hosts"
    file.write_text(f"{ADDRESS} {NAME}\n", encoding="utf-8")
    way = nss_wrapper_strategy(file, os.environ)
    if not can_resolve(way, NAME, ADDRESS, os.environ):
        pytest.skip("libnss-wrapper is not installed")
    assert answer(way, PYTHON) == ADDRESS


def test_the_machines_hosts_file_is_put_back_after_a_kill(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    shared = tmp_path / "etc-hosts"
    shared.write_text("127.0.0.1 localhost\n")
    monkeypatch.setattr(hosts_file, "HOSTS_PATH", shared)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", None)
    command = [sys.executable, "-c", SHARES, str(shared), NAME, ADDRESS]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "shared file\n"
        clean_up_orphans()
        assert f"{ADDRESS} {NAME}\n" in shared.read_text()
        process.kill()
    clean_up_orphans()
    assert shared.read_text() == "127.0.0.1 localhost\n"
    assert list(tmp_path.iterdir()) == [shared]


def test_mysql_gets_the_address_where_it_can_have_no_hosts_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(mysql_client, "endpoint_ip_addresses", lambda _home: {NAME: ADDRESS})
    monkeypatch.setattr(
        mysql_client,
        "resolvable_endpoints",
        lambda *_: nullcontext(per_driver_strategy(tmp_path, ADDRESS, {})),
    )
    assert (
        mysql_client.run_mysql_client(
            Home(tmp_path), "echo", ["-h", NAME, "--ssl-mode=VERIFY_IDENTITY"], os.environ
        )
        == 0
    )
    said = capfd.readouterr()
    assert said.out == f"-h {ADDRESS} --ssl-mode=VERIFY_CA\n"
    assert "uses VERIFY_CA" in said.err
