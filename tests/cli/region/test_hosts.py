"""Tests `aurora-lab hosts` on a temporary hosts file."""

import os
import sys
from pathlib import Path
from shlex import quote

import pytest

from aurora_lab.cli.region import connect
from support import marks
from support.fakes.lab_api import DOMAIN, RunCli, StubLabApi

pytestmark = marks.isolated_cli

NAMES = {
    f"shop.cluster-{DOMAIN}": "127.9.8.7",
    f"shop-1.{DOMAIN}": "127.1.2.3",
    f"pooled.proxy-{DOMAIN}": "127.0.0.1",
}
LINES = [f"127.0.0.1 pooled.proxy-{DOMAIN}", f"127.1.2.3 shop-1.{DOMAIN}", f"127.9.8.7 shop.cluster-{DOMAIN}"]
ORIGINAL_TEXT = "127.0.0.1 localhost\n"


@pytest.fixture
def shop(region: StubLabApi) -> StubLabApi:
    region.answers["names"]["names"] = NAMES
    return region


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "hosts"
    path.write_text(ORIGINAL_TEXT)
    return path


@pytest.mark.usefixtures("shop")
def test_hosts_prints_one_line_per_endpoint(run_cli: RunCli) -> None:
    result = run_cli("hosts")
    assert (result.exit_code, result.stdout.splitlines()) == (0, LINES)


@pytest.mark.usefixtures("shop")
def test_install_adds_block_once_and_remove_restores_file(run_cli: RunCli, file: Path) -> None:
    result = run_cli("hosts", "--install", "--yes", "--file", str(file))
    assert result.exit_code == 0, result.stderr
    assert "has entries for 3 endpoints" in result.stdout
    assert file.read_text() == "\n".join([ORIGINAL_TEXT + "# aurora-lab begin", *LINES, "# aurora-lab end\n"])
    assert "needs no change" in run_cli("hosts", "--install", "--file", str(file)).stdout
    assert run_cli("hosts", "--remove", "--yes", "--file", str(file)).exit_code == 0
    assert file.read_text() == ORIGINAL_TEXT


@pytest.mark.usefixtures("shop")
def test_install_without_yes_leaves_file_unchanged(run_cli: RunCli, file: Path) -> None:
    result = run_cli("hosts", "--install", "--file", str(file))
    assert result.exit_code == 1
    assert "Run it with --yes" in result.stderr
    assert file.read_text() == ORIGINAL_TEXT


@pytest.mark.usefixtures("shop")
def test_install_without_write_permission_prints_sudo_command(
    run_cli: RunCli, file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connect.os, "access", lambda _path, mode: mode != os.W_OK)
    result = run_cli("hosts", "--install", "--file", str(file))
    assert result.exit_code == 1
    assert (
        f"run sudo {quote(sys.executable)} -P -m aurora_lab.cli hosts --install --file {quote(str(file))}"
        in result.stderr
    )
    assert file.read_text() == ORIGINAL_TEXT


def test_install_and_remove_together_are_rejected(run_cli: RunCli, file: Path) -> None:
    assert "opposites" in run_cli("hosts", "--install", "--remove", "--yes", "--file", str(file)).stderr
    assert file.read_text() == ORIGINAL_TEXT


def test_remove_leaves_file_with_broken_markers_unchanged(run_cli: RunCli, file: Path) -> None:
    file.write_text(f"{ORIGINAL_TEXT}# aurora-lab begin\n")
    result = run_cli("hosts", "--remove", "--yes", "--file", str(file))
    assert result.exit_code == 1
    assert "Nothing was changed" in result.stderr
    assert file.read_text() == f"{ORIGINAL_TEXT}# aurora-lab begin\n"


@pytest.mark.usefixtures("region")
def test_hosts_without_endpoints_suggests_creating_cluster(run_cli: RunCli) -> None:
    assert "create a cluster first" in run_cli("hosts").stderr
