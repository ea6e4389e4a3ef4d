"""Tests `terraform` and `tofu` in a connected terminal. A script stands in for OpenTofu."""

from pathlib import Path

import pytest

from aurora_lab.course.iac import terraform_download
from aurora_lab.course.iac.terminal_launcher import prepare
from aurora_lab.course.iac.terraform_download import AWS_PROVIDER, OPENTOFU
from aurora_lab.emulator.client.launchers import update_terraform_launchers
from aurora_lab.emulator.runtime import package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.commands import run_command
from support.fakes.script import patch_everywhere


@pytest.fixture
def packages(tmp_path, monkeypatch):
    monkeypatch.setattr(package_cache, "SHARED_CACHE", tmp_path)
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path)
    patch_everywhere(monkeypatch, terraform_download, has_build=lambda: True)
    return tmp_path / "packages"


def write_tofu(folder):
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "tofu").write_text('#!/bin/sh\necho OpenTofu v1.10.0 "$@" "$TF_CLI_CONFIG_FILE"\n')
    (folder / "tofu").chmod(0o755)
    return folder / "tofu"


def test_labs_opentofu_runs_with_the_mirror_and_the_users_variables(packages, tmp_path):
    tofu = write_tofu(packages / OPENTOFU.name / "bin")
    (packages / AWS_PROVIDER.name).mkdir()
    update_terraform_launchers(tmp_path, {"PATH": str(tmp_path)})
    program, environment = prepare(tmp_path, {"PATH": str(tmp_path), "TF_VAR_size": "2"})
    assert (program, environment["TF_VAR_size"]) == (tofu, "2")
    assert "TF_INPUT" not in environment, "`apply` can ask for confirmation"
    assert f"{AWS_PROVIDER.name}/plugins" in Path(environment["TF_CLI_CONFIG_FILE"]).read_text()


@pytest.mark.usefixtures("packages")
def test_without_any_program_the_error_says_how_to_get_one(tmp_path):
    with pytest.raises(RuntimeUnavailableError, match=r"Neither .* -m aurora_lab\.course\.iac\.terraform$"):
        prepare(tmp_path, {"PATH": str(tmp_path)})


def test_users_own_program_runs_unchanged_and_replaces_the_launchers(tmp_path):
    environment = {"PATH": f"{tmp_path}:{tmp_path / 'own'}"}
    update_terraform_launchers(tmp_path, environment)
    write_tofu(tmp_path / "own")
    assert run_command(["terraform", "init"], env=environment).stdout == "OpenTofu v1.10.0 init \n"
    update_terraform_launchers(tmp_path, environment)
    assert [path.name for path in tmp_path.iterdir()] == ["own"]
