"""Tests which MySQL program the launcher runs, and with which options, with a script in its place."""

import sys
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from aurora_lab.common.home import Home
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.testing import mysql_client
from aurora_lab.testing.name_resolution import ResolutionStrategy
from support.fakes.lab_api import serve_stub_lab_api
from support.fakes.script import patch_imports


def install(folder):
    folder.mkdir()
    (folder / "mysql").write_text(f'#!/bin/sh\necho {folder.name} $OWN $STRATEGY $PREFIX "$@"\nexit 7\n')
    (folder / "mysql").chmod(0o755)
    return folder


@pytest.fixture
def home(tmp_path, monkeypatch):
    bundled = SimpleNamespace(path=install(tmp_path / "bundled").joinpath)
    patch_imports(monkeypatch, mysql_client, default_version=lambda: "8.0")
    patch_imports(monkeypatch, mysql_client, ensure_mysql_binaries={"8.0": bundled}.get)
    return Home(tmp_path)


@pytest.mark.parametrize(
    ("argument", "added"),
    [("-V", "--no-defaults "), ("--no-defaults", ""), ("--defaults-file=x", ""), ("--login-path=x", "")],
)
def test_option_files_are_ignored_on_request_unless_the_command_chooses_one(home, capfd, argument, added):
    environment = {"AURORA_LAB_NO_DOTFILES": "1", "OWN": "own"}
    assert mysql_client.run_mysql_client(home, "mysql", [argument], environment) == 7
    assert capfd.readouterr().out == f"bundled own {added}{argument}\n"


def test_users_program_is_preferred_and_the_launcher_is_passed_over(home, capfd, monkeypatch):
    monkeypatch.setenv("PATH", f"{install(home.programs_folder)}:{install(home.folder / 'users')}")
    monkeypatch.setenv("AURORA_LAB_HOME", str(home.folder))
    monkeypatch.delenv("AURORA_LAB_NO_DOTFILES", raising=False)
    monkeypatch.setattr(sys, "argv", ["launcher", "mysql", "-V"])
    assert mysql_client.main() == 7
    assert capfd.readouterr().out == "users -V\n"


def test_endpoint_is_resolved_through_the_strategy_at_its_own_port(home, capfd, monkeypatch):
    def resolvable_endpoints(addresses, environment):
        assert (addresses, environment) == ({"shop": "127.0.0.2"}, {"OWN": "own"})
        return nullcontext(ResolutionStrategy("any", ("env", "PREFIX=prefix"), {"STRATEGY": "strategy"}))

    patch_imports(monkeypatch, mysql_client, resolvable_endpoints=resolvable_endpoints)
    with serve_stub_lab_api(home) as region:
        region.answers["names"] = {"names": {"shop": "127.0.0.2"}, "redirects": {"shop": [3306, 7001]}}
        for host in ("shop", "other"):
            assert mysql_client.run_mysql_client(home, "mysql", ["-h", host], {"OWN": "own"}) == 7
    assert capfd.readouterr().out == "bundled own strategy prefix -h shop --port=7001\nbundled own -h other\n"


def test_missing_program_is_one_line(home, capsys, monkeypatch):
    def fail(_version):
        raise RuntimeUnavailableError("MySQL is missing.")

    monkeypatch.setenv("PATH", str(home.folder))
    monkeypatch.setenv("AURORA_LAB_HOME", str(home.folder))
    patch_imports(monkeypatch, mysql_client, ensure_mysql_binaries=fail)
    monkeypatch.setattr(sys, "argv", ["launcher", "mysql"])
    assert mysql_client.main() == 1
    assert capsys.readouterr().err == "MySQL is missing.\n"
