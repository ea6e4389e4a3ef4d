"""Tests the strategies that let a program under test resolve the region's endpoints."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.emulator.client.cleanup import clean_up_orphans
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
from support.fakes.script import patch_imports

pytestmark = pytest.mark.extended

NAME, ADDRESS = "shop.cluster-abc.us-west-2.rds.amazonaws.com", "127.83.1.2"
GETHOSTBYNAME = (sys.executable, "-c", f"import socket; print(socket.gethostbyname('{NAME}'))")
GETADDRINFO = (sys.executable, "-c", f"import socket; print(socket.getaddrinfo('{NAME}', 5432)[0][4][0])")
NODE_LOOKUP = (
    "node",
    "-e",
    f"require('node:dns').lookup('{NAME}', (error, address) => console.log(address))",
)

EDITS_SHARED_HOSTS = """
import signal, sys
from pathlib import Path
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.testing import name_resolution as names

shared, name, address = sys.argv[1:]
hosts_file.HOSTS_PATH = Path(shared)
names.private_hosts_strategy = names.nss_wrapper_strategy = lambda *_: None  # as in most containers
names._can_edit_container_hosts = lambda: True
with names.resolvable_endpoints({name: address}, {}) as strategy:
    print(strategy.name, flush=True)
    signal.pause()
"""


def run_with_strategy(
    strategy: ResolutionStrategy, command: Sequence[str], environment: Mapping[str, str] = os.environ
) -> str:
    result = subprocess.run(
        [*strategy.command_prefix, *command],
        env={**environment, **strategy.variables},
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
    )
    return result.stdout.strip() or result.stderr


@pytest.mark.user
def test_program_resolves_endpoints_and_localhost_without_lasting_hosts_change() -> None:
    with resolvable_endpoints({NAME: ADDRESS}, os.environ) as strategy:
        assert (
            run_with_strategy(strategy, GETADDRINFO) == run_with_strategy(strategy, GETHOSTBYNAME) == ADDRESS
        )
        local = (sys.executable, "-c", "import socket; print(socket.gethostbyname('localhost'))")
        assert run_with_strategy(strategy, local) == "127.0.0.1"
    assert NAME not in Path("/etc/hosts").read_text(encoding="utf-8")


@pytest.mark.user
def test_private_hosts_strategy_keeps_user_group_and_working_directory(tmp_path: Path) -> None:
    file = tmp_path / "hosts"
    file.write_text(f"{ADDRESS} {NAME}\n", encoding="utf-8")
    strategy = private_hosts_strategy(file)
    if strategy is None or not can_resolve(strategy, NAME, ADDRESS, os.environ):
        pytest.skip("this system doesn't allow private mounts")
    print_identity = (sys.executable, "-c", "import os; print(os.getuid(), os.getgid(), os.getcwd())")
    assert run_with_strategy(strategy, print_identity) == run_with_strategy(
        ResolutionStrategy("as it is"), print_identity
    )
    assert "No such file" in run_with_strategy(strategy, ["/no/such/program"])


def test_lookup_is_seen_only_once_the_program_has_resolved_a_name() -> None:
    with resolvable_endpoints({NAME: ADDRESS}, os.environ) as strategy:
        if (has_resolved := strategy.watch_lookups()) is None:
            pytest.skip("this system has no private hosts file with access times")
        run_with_strategy(
            strategy, [sys.executable, "-c", f"import socket; socket.getaddrinfo('{ADDRESS}', 1)"]
        )
        assert not has_resolved()
        run_with_strategy(strategy, GETADDRINFO)
        assert has_resolved()


def test_per_driver_strategy_covers_python_node_and_java(tmp_path: Path) -> None:
    file = tmp_path / "hosts"
    file.write_text(f"# ours\n{ADDRESS} {NAME} other\n", encoding="utf-8")
    strategy = per_driver_strategy(file, ADDRESS, os.environ)
    assert run_with_strategy(strategy, GETADDRINFO) == run_with_strategy(strategy, GETHOSTBYNAME) == ADDRESS
    if shutil.which("node"):
        assert run_with_strategy(strategy, NODE_LOOKUP) == ADDRESS
    assert f"-Djdk.net.hosts.file={file}" in strategy.variables["JAVA_TOOL_OPTIONS"]


def test_nss_wrapper_strategy_resolves_names_from_hosts_file(tmp_path: Path) -> None:
    file = tmp_path / "hosts"
    file.write_text(f"{ADDRESS} {NAME}\n", encoding="utf-8")
    strategy = nss_wrapper_strategy(file, os.environ)
    if not can_resolve(strategy, NAME, ADDRESS, os.environ):
        pytest.skip("libnss-wrapper is not installed")
    assert run_with_strategy(strategy, GETHOSTBYNAME) == ADDRESS


def test_orphan_cleanup_restores_shared_hosts_file_after_kill(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    shared = tmp_path / "etc-hosts"
    shared.write_text("127.0.0.1 localhost\n")
    monkeypatch.setattr(hosts_file, "HOSTS_PATH", shared)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", None)
    command = [sys.executable, "-c", EDITS_SHARED_HOSTS, str(shared), NAME, ADDRESS]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "shared file\n"
        clean_up_orphans()
        assert f"{ADDRESS} {NAME}\n" in shared.read_text()
        process.kill()
    clean_up_orphans()
    assert shared.read_text() == "127.0.0.1 localhost\n"
    assert list(tmp_path.iterdir()) == [shared]


def test_mysql_client_falls_back_to_ip_address_and_verify_ca(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    patch_imports(monkeypatch, mysql_client, endpoint_ip_addresses=lambda _home: {NAME: ADDRESS})
    patch_imports(
        monkeypatch,
        mysql_client,
        resolvable_endpoints=lambda *_: nullcontext(per_driver_strategy(tmp_path, ADDRESS, {})),
    )
    assert (
        mysql_client.run_mysql_client(
            Home(tmp_path), "echo", ["-h", NAME, "--ssl-mode=VERIFY_IDENTITY"], os.environ
        )
        == 0
    )
    captured = capfd.readouterr()
    assert captured.out == f"-h {ADDRESS} --ssl-mode=VERIFY_CA\n"
    assert "uses VERIFY_CA" in captured.err


def test_last_resort_lets_psycopg_try_each_host_of_a_list(tmp_path: Path) -> None:
    (file := tmp_path / "hosts").write_text("")
    script = """
import socket, psycopg
with socket.create_server(("127.0.0.1", 0)) as silent:
    try:
        psycopg.connect(host="writer,reader", port=silent.getsockname()[1], connect_timeout=2, sslmode="bad")
    except psycopg.OperationalError as error:
        print(error)
"""
    output = run_with_strategy(
        per_driver_strategy(file, "127.0.0.1", os.environ), [sys.executable, "-c", script]
    )
    assert re.findall(r"host: '(\w+)'.*hostaddr: '(.*?)'", output) == [
        ("writer", "127.0.0.1"),
        ("reader", "127.0.0.1"),
    ]
