"""Tests running MySQL's programs with addresses in place of endpoint names."""

import os
import shlex
import sys
from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.testing import mysql_by_address
from support.fakes.lab_api import serve_stub_lab_api


@pytest.fixture
def run(tmp_path, monkeypatch):
    def run(*arguments):
        executed = []
        monkeypatch.setattr(sys, "argv", ["launcher", "bin/mysql", *arguments])
        monkeypatch.setattr(os, "execv", lambda program, command: executed.extend([program, *command]))
        mysql_by_address.main()
        assert executed[:2] == ["bin/mysql", "bin/mysql"]
        return executed[2:]

    monkeypatch.setenv("AURORA_LAB_HOME", str(tmp_path))
    monkeypatch.delenv("MYSQL_TCP_PORT", raising=False)
    return run


@pytest.mark.parametrize(
    ("given", "passed"),
    [
        ("-h shop", "-h 127.0.0.2 --port=7001"),
        ("-hshop", "-h127.0.0.2 --port=7001"),
        ("--host=shop --ssl-mode=verify_identity", "--host=127.0.0.2 --ssl-mode=VERIFY_CA --port=7001"),
        ("-h other -eVERIFY_IDENTITY;", "-h other -eVERIFY_IDENTITY;"),
    ],
)
def test_only_endpoints_get_their_address_and_port(run, tmp_path, given, passed):
    with serve_stub_lab_api(Home(tmp_path)) as region:
        region.answers["names"] = {"names": {"shop": "127.0.0.2"}, "redirects": {"shop": [3306, 7001]}}
        assert run(*given.split()) == passed.split()


def test_without_a_region_the_arguments_are_unchanged(run):
    assert run("-h", "shop") == ["-h", "shop"]


def test_launcher_has_the_programs_name_and_quotes_its_path(tmp_path):
    mysql_by_address.install_launcher(tmp_path, Path("my bin/mysqldump"))
    launcher = tmp_path / "mysqldump"
    command = ["exec", sys.executable, "-P", "-m", mysql_by_address.__name__, "my bin/mysqldump", "$@"]
    assert shlex.split(launcher.read_text()) == ["#!/bin/sh", *command]
    assert launcher.stat().st_mode & 0o777 == 0o755
