"""`aurora-lab hosts`: on a hosts file of the test's own."""

from __future__ import annotations

import os
from pathlib import Path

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
PLAIN = "127.0.0.1 localhost\n"


@pytest.fixture
def shop(region: StubLabApi) -> StubLabApi:
    region.names = NAMES
    return region


@pytest.fixture
def file(tmp_path: Path) -> Path:
    made = tmp_path / "hosts"
    made.write_text(PLAIN)
    return made


@pytest.mark.usefixtures("shop")
def test_there_is_a_line_for_every_endpoint(run_cli: RunCli) -> None:
    result = run_cli("hosts")
    assert (result.exit_code, result.stdout.splitlines()) == (0, LINES)


@pytest.mark.usefixtures("shop")
def test_they_are_put_in_and_taken_out(run_cli: RunCli, file: Path) -> None:
    done = run_cli("hosts", "--install", "--yes", "--file", str(file))
    assert done.exit_code == 0, done.stderr
    assert "has 3 endpoints" in done.stdout
    assert file.read_text() == "\n".join([PLAIN + "# aurora-lab begin", *LINES, "# aurora-lab end\n"])
    assert "needs no change" in run_cli("hosts", "--install", "--file", str(file)).stdout
    assert run_cli("hosts", "--remove", "--yes", "--file", str(file)).exit_code == 0
    assert file.read_text() == PLAIN


@pytest.mark.usefixtures("shop")
def test_nothing_is_changed_unasked(run_cli: RunCli, file: Path) -> None:
    result = run_cli("hosts", "--install", "--file", str(file))
    assert result.exit_code == 1
    assert "Run it with --yes" in result.stderr
    assert file.read_text() == PLAIN


@pytest.mark.usefixtures("shop")
def test_who_may_not_change_it_is_told_the_command_for_root(
    run_cli: RunCli, file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connect.os, "access", lambda _path, mode: mode != os.W_OK)
    result = run_cli("hosts", "--install", "--file", str(file))
    assert result.exit_code == 1
    assert (
        f"run sudo {connect.sys.executable} -P -m aurora_lab.cli hosts --install --file {file}"
        in result.stderr
    )
    assert file.read_text() == PLAIN


def test_one_thing_at_a_time(run_cli: RunCli, file: Path) -> None:
    assert "opposites" in run_cli("hosts", "--install", "--remove", "--yes", "--file", str(file)).stderr
    assert file.read_text() == PLAIN


def test_markers_that_somebody_has_damaged_are_left_alone(run_cli: RunCli, file: Path) -> None:
    file.write_text(f"{PLAIN}# aurora-lab begin\n")
    result = run_cli("hosts", "--remove", "--yes", "--file", str(file))
    assert result.exit_code == 1
    assert "Nothing was changed" in result.stderr
    assert file.read_text() == f"{PLAIN}# aurora-lab begin\n"


@pytest.mark.usefixtures("region")
def test_a_region_without_endpoints_says_so(run_cli: RunCli) -> None:
    assert "create a cluster first" in run_cli("hosts").stderr
