"""Tests `aurora-lab logs`, and the escaping of control characters in terminal output."""

import time
from collections.abc import Iterator
from contextlib import closing

import pytest
from rich.text import Text

from aurora_lab.cli import context
from aurora_lab.cli.region import logs
from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.controlplane.store import Store
from support import marks
from support.fakes.lab_api import RunCli
from support.fakes.script import patch_imports

pytestmark = [marks.isolated_cli, pytest.mark.user]


def test_logs_prints_last_lines_or_reports_missing_log(run_cli: RunCli, home: Home) -> None:
    assert "There is no log yet" in run_cli("logs").stderr
    home.folder.mkdir()
    home.log.write_text("".join(f"line {number}\n" for number in range(100)))
    assert run_cli("logs", "-n", "2").stdout == "line 98\nline 99\n"
    assert "There is no instance 'shop-1'" in run_cli("logs", "shop-1").stderr


def test_follow_prints_each_line_once_across_log_rotation(
    run_cli: RunCli, home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    def server() -> Iterator[None]:
        """Changes the log each time the command sleeps."""
        with home.log.open("a") as file:
            file.write("three\n")
        home.log.rename(home.folder / "aside")
        home.log.write_text("four\n")
        yield
        home.log.write_text("5\n")
        yield
        raise KeyboardInterrupt

    home.folder.mkdir()
    home.log.write_text("one\ntwo\n")
    steps = server()
    patch_imports(monkeypatch, logs, time, sleep=lambda _seconds: next(steps))
    assert run_cli("logs", "-f", "-n", "1").stdout.split() == ["two", "three", "four", "5"]


def test_control_characters_are_escaped_in_logs_errors_and_console(
    run_cli: RunCli, home: Home, capsys: pytest.CaptureFixture[str]
) -> None:
    hostile = "SELECT '\x1b]0;pwned\x07\x9b2J' -- é\u202e\t."
    escaped = r"SELECT '\x1b]0;pwned\x07\x9b2J' -- é\u202e" + "\t."
    home.folder.mkdir(exist_ok=True)
    home.log.write_text(f"{hostile}\n")
    assert run_cli("logs").stdout == f"{escaped}\n"
    assert escaped.partition(" --")[0] in run_cli("logs", hostile).stderr
    context.make_console().print(Text("\x1b]0;pwned\x9b2J", "red"))
    assert capsys.readouterr().out == "\\x1b]0;pwned\\x9b2J\n"


def test_instance_log_is_found_in_the_state_file(
    run_cli: RunCli, home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    def server_log_path(log_home, instance, cluster):
        return (
            log_home.folder
            / f"{instance['DBInstanceIdentifier']} of {cluster and cluster['DBClusterIdentifier']}"
        )

    patch_imports(monkeypatch, logs, server_log_path=server_log_path)
    home.folder.mkdir()
    with closing(Store(home.state)) as store:
        assert "The instances are: none." in run_cli("logs", "other").stderr
        store.put(CLUSTER, "shop", {"DBClusterIdentifier": "shop"})
        store.put(INSTANCE, "sales", {"DBInstanceIdentifier": "sales"})
        store.put(INSTANCE, "shop-1", {"DBInstanceIdentifier": "shop-1", "DBClusterIdentifier": "Shop"})
    (home.folder / "shop-1 of shop").write_bytes(b"line\n" * 60 + b"last \xff\r\n")
    assert run_cli("logs", "SHOP-1").stdout_bytes == ("line\n" * 49 + "last \ufffd\n").encode()
    assert "sales of None does not exist" in run_cli("logs", "sales").stderr
    assert "The instances are: sales, shop-1." in run_cli("logs", "other").stderr
