"""Tests the command line on a real region, with a real shell and real clients."""

import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from aurora_lab.common.home import Home
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import endpoint_ip_addresses
from aurora_lab.emulator.client.environment import program_folders
from aurora_lab.emulator.runtime.processes import is_alive
from aurora_lab.testing.temporary_region import require_region_info
from support import ROOT, marks
from support.api.delaying_relay import delay_changes
from support.commands import run_command
from support.course.jupyterlab import learner_environment as jupyter_environment
from support.course.jupyterlab import start_jupyterlab
from support.live.region import PASSWORD, LocalRegion, eventually, make_short_temp_folder, start_local_region
from support.shells import REQUIRE_SUCCESS

pytestmark = [pytest.mark.extended, marks.isolated_cli, pytest.mark.user]

TIMEOUT_SECONDS = 120.0
PAGE_TIMEOUT_SECONDS = 600.0
UV_RUN_STUB = 'uv() { [ "$1" = run ] && shift && "$@"; }\n'
"""Replaces `uv run`, which could change the environment that the tests are running in."""


def bash(
    script: str, home: Home, *, check: bool = True, timeout: float = TIMEOUT_SECONDS, **variables: str
) -> subprocess.CompletedProcess[str]:
    """Run `script` in a bash that has `aurora-lab` on its PATH and a user's own AWS settings."""
    environ = {
        "PATH": os.pathsep.join([*program_folders(None), "/usr/bin", "/bin"]),
        "HOME": os.environ.get("HOME", "/"),
        "AURORA_LAB_HOME": str(home.folder),
        "AWS_PROFILE": "work",
        "AWS_REGION": "eu-west-1",
        **variables,
    }
    result = run_command(
        ["bash", "--norc", "-eu", "-o", "pipefail", "-c", script], env=environ, timeout=timeout
    )
    assert not check or result.returncode == 0, f"{script}\n{result.stdout}\n{result.stderr}"
    return result


@pytest.fixture(scope="module")
def live_region() -> Iterator[LocalRegion]:
    with start_local_region() as local_region:
        local_region.name = local_region.create_cluster(1, prefix="cli")  # type: ignore[attr-defined]
        yield local_region


def page_script(page: str) -> str:
    """Return the `bash` and `sql` blocks of a learners' page as one script.

    `sh` blocks are left out: they install uv, or run JupyterLab until Ctrl-C.
    """
    text = (ROOT / "docs" / "learners" / page).read_text(encoding="utf-8")
    blocks = re.findall(r"^```(\w*)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    assert {language for language, _ in blocks} <= {"bash", "sql", "sh"}
    return UV_RUN_STUB + "".join(
        code + REQUIRE_SUCCESS
        if language == "bash"
        else f"psql -h \"$WRITER\" -v ON_ERROR_STOP=1 <<'SQL'\n{code}SQL\n"
        for language, code in blocks
        if language != "sh"
    )


@pytest.mark.slow
def test_region_started_by_jupyterlab_can_be_restarted_from_shell(tmp_path: Path) -> None:
    folder = make_short_temp_folder()
    home = Home(folder / "home")
    environ = {**jupyter_environment(tmp_path), "AURORA_LAB_HOME": str(home.folder)}
    try:
        with start_jupyterlab(tmp_path, environ, "--runtime", "embedded") as lab:
            start = time.monotonic()
            bash("aurora-lab stop", home)
            assert time.monotonic() - start < 30
            bash("aurora-lab start --runtime embedded", home)
            assert "The region keeps running" in lab.shut_down()
        assert client.find_running_region(home) is not None
    finally:
        client.stop_region(home)
        shutil.rmtree(home.data, ignore_errors=True)
        shutil.rmtree(folder)


@pytest.mark.slow
@pytest.mark.timeout(2 * PAGE_TIMEOUT_SECONDS)
def test_commands_in_learner_pages_work_in_order() -> None:
    folder = make_short_temp_folder()
    home = Home(folder / "home")

    def run(script: str) -> str:
        workspace = str(folder / "workspace")
        return bash(script, home, timeout=PAGE_TIMEOUT_SECONDS, AURORA_LAB_WORKSPACE=workspace).stdout

    try:
        # The pages' own `start` finds the region running, so the runtime is the same with and without Docker.
        start = "aurora-lab start --runtime embedded\n"
        output = run(start + page_script("getting-started.md"))
        assert "The region has stopped." in output
        assert client.find_running_region(home) is None

        output = run(start + page_script("terminal.md"))
        assert re.search(r"shop-2 +\| tea", output), output
        assert re.search(r"shop-1 +writer +available", output)
        assert "Started" in output or "failover" in output.lower()

        with delay_changes(require_region_info(home).url) as url:
            connect = f'eval "$(aurora-lab env)"\nexport AWS_ENDPOINT_URL={url}\n'
            output = run(connect + page_script("cheat-sheet.md"))
        assert "\norders-2\n" in output, "the reader endpoint reaches the reader"
        assert "INSERT 0 1" in output, "the SQL blocks have run"
        assert [cluster["id"] for cluster in client.region_status(home)["clusters"]] == ["shop"]

        assert run("aurora-lab stop; aurora-lab stop").splitlines()[-1] == "The region is not running."
        assert bash("aurora-lab status", home, check=False).returncode == 1
    finally:
        client.stop_region(home)
        shutil.rmtree(home.data, ignore_errors=True)
        shutil.rmtree(folder)


def test_env_activates_and_unset_restores_bash(live_region: LocalRegion) -> None:
    script = """
        before=$PATH
        eval "$(aurora-lab env)"
        aws sts get-caller-identity --query Account --output text
        echo "${AWS_PROFILE-none} $AWS_REGION $PGHOSTADDR"
        command -v psql
        eval "$(aurora-lab env --unset)"
        echo "$AWS_PROFILE $AWS_REGION ${AWS_ENDPOINT_URL-none} ${PGHOSTADDR-none}"
        [ "$PATH" = "$before" ] && echo same
    """
    lines = bash(script, live_region.home).stdout.splitlines()
    assert lines[0] == "123456789012"
    assert lines[1] == f"none us-west-2 {live_region.info.address}"
    assert lines[2].endswith("/psql")
    assert lines[3:] == ["work eu-west-1 none none", "same"]


@pytest.mark.essential
def test_psql_connects_through_each_endpoint_and_rejects_wrong_password(live_region: LocalRegion) -> None:
    name = live_region.name  # type: ignore[attr-defined]
    psql_arguments = (
        "-- -Atc 'SELECT current_user, aurora_db_instance_identifier(), inet_server_port() IS NOT NULL'"
    )
    for endpoint in ("", "writer", "reader", f"{name}-1"):
        result = bash(
            f"aurora-lab psql {name} {endpoint} {psql_arguments}", live_region.home, PGPASSWORD=PASSWORD
        )
        assert result.stdout == f"teacher|{name}-1|t\n"
    wrong = bash(
        f"aurora-lab psql {name} {psql_arguments}", live_region.home, check=False, PGPASSWORD="wrong"
    )
    assert wrong.returncode == 2
    assert "password authentication failed" in wrong.stderr


@pytest.mark.slow
def test_python_socket_resolves_endpoint_and_verifies_certificate(live_region: LocalRegion) -> None:
    host = live_region.describe_cluster(live_region.name)["Endpoint"]  # type: ignore[attr-defined]
    driver = f"""
from aurora_lab import lab
import os, socket, ssl
with socket.create_connection(("{host}", os.environ["PGPORT"])) as plain:
    plain.sendall(bytes.fromhex("0000000804d2162f"))  # SSLRequest
    assert plain.recv(1) == b"S"
    context = ssl.create_default_context(cafile=os.environ["PGSSLROOTCERT"])
    with context.wrap_socket(plain, server_hostname="{host}") as encrypted:
        print(encrypted.version())
"""
    result = bash(
        'eval "$(aurora-lab env)"; aurora-lab hosts; python -c "$DRIVER"', live_region.home, DRIVER=driver
    )
    *listed, version = result.stdout.splitlines()
    assert f"{endpoint_ip_addresses(live_region.home)[host]} {host}" in listed
    assert version.startswith("TLS")


def test_logs_prints_region_or_server_log_and_rejects_unknown_instance(live_region: LocalRegion) -> None:
    name = live_region.name  # type: ignore[attr-defined]
    assert "ready:" in bash("aurora-lab logs -n 500", live_region.home).stdout
    assert "database system is ready" in bash(f"aurora-lab logs {name}-1 -n 500", live_region.home).stdout
    unknown = bash("aurora-lab logs nobody", live_region.home, check=False)
    assert f"The instances are: {name}-1." in unknown.stderr


@pytest.mark.slow
def test_reset_stops_orphaned_servers_of_killed_region() -> None:
    folder = make_short_temp_folder()
    region = LocalRegion(folder / "home")
    try:
        info = region.start()
        name = region.create_cluster(1)
        servers = [process for process in psutil.process_iter() if _is_postgres_in(process, region.home.data)]
        assert servers
        killed = psutil.Process(info.pid)
        killed.kill()
        eventually(lambda: not is_alive(killed), "the region is dead")
        result = bash("aurora-lab reset --yes", region.home)
        (backup,) = region.home.folder.parent.glob("home.20*")
        assert str(backup) in result.stdout
        # The servers are orphans now. In a container whose first process doesn't reap orphans, they remain as
        # zombies, which `is_alive` counts as dead.
        eventually(lambda: not any(map(is_alive, servers)), "its servers have ended")
        region.start()
        assert client.region_status(region.home)["clusters"] == []
        assert name not in bash("aurora-lab status", region.home).stdout
    finally:
        client.stop_region(region.home)
        shutil.rmtree(region.home.data, ignore_errors=True)
        shutil.rmtree(folder)


def _is_postgres_in(process: psutil.Process, folder: Path) -> bool:
    try:
        return (
            any(word.startswith(str(folder)) for word in process.cmdline()) and "postgres" in process.name()
        )
    except psutil.Error:
        return False


def test_env_takes_less_than_one_cpu_second(live_region: LocalRegion) -> None:
    assert sys.executable
    result = bash("time -p aurora-lab env >/dev/null", live_region.home)
    cpu_seconds = float(re.search(r"user ([\d.]+)", result.stderr)[1])  # type: ignore[index]
    assert cpu_seconds < 1.0, "each terminal of JupyterLab waits for this"


def test_start_with_corrupt_state_file_suggests_reset_and_keeps_file(tmp_path: Path) -> None:
    home = Home(tmp_path / "home")
    home.ensure_private()
    home.state.write_bytes(b"half of a state file")
    result = bash("aurora-lab start --runtime embedded", home, check=False)
    assert result.returncode == 1
    assert len(result.stderr.splitlines()) == 1
    assert "Run `aurora-lab reset` to start afresh" in result.stderr
    assert home.state.read_bytes() == b"half of a state file", (
        "the corrupt state file is kept, in case someone wants to recover it"
    )


def test_containers_runtime_without_engine_prints_one_line_error(tmp_path: Path) -> None:
    home = Home(tmp_path / "home")
    script = "aurora-lab start --runtime containers"
    result = bash(script, home, check=False, DOCKER_HOST="tcp://127.0.0.1:1")
    assert result.returncode == 1
    assert len(result.stderr.splitlines()) == 1
    assert "Docker" in result.stderr or "engine" in result.stderr
