"""Tests the launchers and the AWS config file that lab shells get."""

import configparser
import shlex
import subprocess
import sys

import pytest

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, Home, RegionInfo
from aurora_lab.emulator.client import launchers, moved_environment
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.emulator.runtime.mysql import binaries
from support.fakes.script import patch_everywhere, patch_imports

INFO = RegionInfo(1, 1, "127.0.0.1", 1, "token", "us-west-2", "embedded")


@pytest.fixture
def home(tmp_path, monkeypatch):
    patch_imports(monkeypatch, launchers, moved_environment, repair_scripts=lambda _folder: None)
    return Home(tmp_path)


@pytest.mark.parametrize(
    ("before", "kept"),
    [
        ("", {}),
        (
            "[default] \noutput = text\n[plugins]\naurora_lab = aurora_lab.region.aws_cli\n",
            {"output": "text"},
        ),
        ("[plugins]\n# Keeps version 1 of it\naurora_lab=aurora_lab.region.outside.aws_cli", {}),
    ],
)
def test_config_gets_the_plugin_and_the_keys_once_and_keeps_the_learners_settings(home, before, kept):
    file = home.folder / "aws-config"
    file.write_text(before)
    for _ in range(2):
        launchers.configure_shell_clients(home, INFO, {"PATH": ""})
    config = configparser.ConfigParser()
    config.read(file)
    assert {name: dict(config[name]) for name in config.sections()} == {
        "plugins": {"aurora_lab": "aurora_lab.emulator.client.aws_cli"},
        "default": {"aws_access_key_id": DUMMY_KEY, "aws_secret_access_key": DUMMY_SECRET, **kept},
    }


@pytest.mark.parametrize("has_mysql", [True, False])
def test_mysql_gets_launchers_only_once_it_is_installed(home, monkeypatch, has_mysql):
    patch_everywhere(
        monkeypatch, binaries, is_installed=lambda version: has_mysql and version == launchers.DEFAULT_VERSION
    )
    launchers.configure_shell_clients(home, INFO, {"PATH": ""})
    python = ["exec", sys.executable, "-P", "-m"]
    terraform = [*python, "aurora_lab.course.iac.terminal_launcher", str(home.programs_folder), "$@"]
    mysql = {
        name: [*python, "aurora_lab.testing.mysql_client", name, "$@"] for name in ("mysql", "mysqldump")
    }
    files = list(home.programs_folder.iterdir())
    assert {file.name: shlex.split(file.read_text().splitlines()[-1]) for file in files} == {
        "psql": ["exec", str(client_bin_folder() / "psql"), "$@"],
        "tofu": terraform,
        "terraform": terraform,
        **(mysql if has_mysql else {}),
    }
    assert all(file.stat().st_mode & 0o100 for file in files)


@pytest.mark.parametrize(
    ("second_line", "is_found"), [("'''exec' \"/my python\"", True), ("exec other", False)]
)
def test_shell_script_counts_as_the_cli_only_if_an_installer_wrote_it(
    tmp_path, monkeypatch, second_line, is_found
):
    program = tmp_path / "aws"
    program.write_text(f"#!/bin/sh\n{second_line}\n")
    program.chmod(0o755)
    patch_everywhere(monkeypatch, launchers, aws_cli_version={str(program): (2, 13, 0)}.get)
    assert launchers.find_aws_cli({"PATH": str(tmp_path)}) == (str(program) if is_found else None)


def test_program_that_cannot_start_has_no_version(tmp_path):
    assert launchers.aws_cli_version(str(tmp_path / "aws")) == ()


@pytest.mark.parametrize(
    ("hosts", "arguments", "count"),
    [
        ("", ["-h", "a.rds.amazonaws.com,b.rds.amazonaws.com"], 2),
        ("", ["postgresql://a.dsql.on.aws:5432,b.dsql.on.aws:5432,c.dsql.on.aws/shop"], 3),
        ("a.rds.amazonaws.com,b.rds.amazonaws.com", ["-c", "select 'c.rds.amazonaws.com'"], 2),
        ("a.rds.amazonaws.com,b.rds.amazonaws.com", ["-h", "b.rds.amazonaws.com"], 1),
        ("", ["-d", "shop"], 1),
    ],
)
def test_psql_without_the_library_gets_an_address_for_each_host(hosts, arguments, count):
    command = ["/bin/sh", "-c", f'{launchers.REPEAT_HOSTADDR}printf %s "$PGHOSTADDR"', "psql", *arguments]
    output = subprocess.check_output(command, env={"PGHOST": hosts, "PGHOSTADDR": "127.0.0.1"}, text=True)
    assert output == ",".join(["127.0.0.1"] * count)
