"""Tests the choice of a Terraform program, and the environment that keeps it in the lab."""

import subprocess
from collections.abc import Sequence
from pathlib import Path
from unittest.mock import Mock

import pytest

from aurora_lab.common.home import DUMMY_KEY
from aurora_lab.course.iac import terraform_download
from aurora_lab.course.iac.terraform import Terraform, ensure_terraform, find_own_program, main
from aurora_lab.course.iac.terraform_download import AWS_PROVIDER, OPENTOFU, Package
from aurora_lab.emulator.runtime import package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import NoBuildError
from support.fakes.processes import write_script
from support.fakes.script import patch_everywhere

CONNECTED = {
    "AWS_ACCESS_KEY_ID": DUMMY_KEY,
    "AWS_ENDPOINT_URL": "http://127.0.0.1:1",
    "PATH": "/usr/bin:/bin",
}


@pytest.fixture
def requested(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> list[Package]:
    """The packages that would have been downloaded, on a machine whose PATH is `tmp_path`."""
    packages: list[Package] = []

    def ensure_packages(wanted: Sequence[Package]) -> list[Path]:
        packages.extend(wanted)
        if OPENTOFU in wanted and not (tmp_path / OPENTOFU.name).exists():
            write_script(tmp_path / OPENTOFU.name / "bin" / "tofu", "")
        return [tmp_path / package.name for package in wanted]

    monkeypatch.setenv("PATH", str(tmp_path))
    patch_everywhere(monkeypatch, terraform_download, has_build=lambda: True)
    patch_everywhere(monkeypatch, terraform_download, ensure_packages=ensure_packages)
    return packages


def test_own_program_is_used_and_only_the_provider_is_downloaded(
    requested: list[Package], tmp_path: Path
) -> None:
    program = write_script(tmp_path / "terraform", "echo Terraform v1.9.2")
    assert ensure_terraform() == Terraform(
        program, "Terraform v1.9.2", tmp_path / AWS_PROVIDER.name / "plugins"
    )
    assert requested == [AWS_PROVIDER]
    assert ensure_terraform(use_own=False).program == tmp_path / OPENTOFU.name / "bin/tofu"


@pytest.mark.usefixtures("requested")
def test_download_that_has_lost_its_program_is_reported(tmp_path: Path) -> None:
    (tmp_path / OPENTOFU.name).mkdir()
    with pytest.raises(RuntimeUnavailableError, match=r"tofu is missing .* Delete "):
        ensure_terraform()


@pytest.mark.parametrize("script", ["echo Terraform v0.12.31", "echo No version is set; exit 126"])
def test_old_or_broken_program_is_replaced_by_opentofu(
    requested: list[Package], tmp_path: Path, script: str
) -> None:
    write_script(tmp_path / "terraform", script)
    assert ensure_terraform().version == "OpenTofu v1.11.5"
    assert requested == [OPENTOFU, AWS_PROVIDER]


def test_without_pinned_builds_the_provider_comes_from_its_registry(
    requested: list[Package], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    patch_everywhere(monkeypatch, terraform_download, has_build=lambda: False)
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path / "cache")
    monkeypatch.setattr(package_cache, "SHARED_CACHE", tmp_path / "cache")
    patch_everywhere(
        monkeypatch, package_cache, install_conda_packages=Mock(side_effect=NoBuildError("no candidates"))
    )
    with pytest.raises(RuntimeUnavailableError, match="Install OpenTofu"):
        ensure_terraform(allow_registry=True)
    assert main() == 0, "an image builds without it"
    patch_everywhere(
        monkeypatch,
        package_cache,
        install_conda_packages=Mock(side_effect=RuntimeUnavailableError("offline")),
    )
    assert main() == 1

    def install(_packages: object, staging: Path, _target: Path) -> None:
        (staging / "tree").mkdir()
        write_script(staging / "tree/bin/tofu", "echo OpenTofu v1.11.0")

    patch_everywhere(monkeypatch, package_cache, install_conda_packages=install)
    downloaded = ensure_terraform(allow_registry=True)
    assert (downloaded.version, downloaded.mirror) == ("OpenTofu v1.11.0", None)
    own = write_script(tmp_path / "tofu", "echo OpenTofu v1.10.0")
    assert ensure_terraform(allow_registry=True) == Terraform(own, "OpenTofu v1.10.0", None)
    with pytest.raises(RuntimeUnavailableError, match="only for Linux on x86-64"):
        ensure_terraform()
    assert requested == []


def test_environment_drops_the_users_settings_and_offers_both_names(tmp_path: Path) -> None:
    program = write_script(tmp_path / "my tools/tofu", 'echo OpenTofu v1.10.0 "$@"')
    settings = {"TF_CLI_ARGS": "-destroy", "TF_WORKSPACE": "prod", "TF_DATA_DIR": "/x", "AWS_PROFILE": "work"}
    settings |= {"AWS_ENDPOINT_URL_RDS": "https://rds.example.com", "OTEL_TRACES_EXPORTER": "otlp"}
    terraform = Terraform(program, "OpenTofu v1.10.0", tmp_path / "mirror")
    environment = terraform.environment(
        tmp_path / "lab", CONNECTED | settings | {"TF_CLI_CONFIG_FILE": "mine"}
    )
    assert environment.keys().isdisjoint(settings)
    assert environment["CHECKPOINT_DISABLE"] == "1"
    configuration = Path(environment["TF_CLI_CONFIG_FILE"]).read_text()
    assert f'filesystem_mirror {{ path = "{tmp_path}/mirror" }}' in configuration
    assert "direct {" not in configuration
    for name in ("terraform", "tofu"):
        assert (
            subprocess.check_output([name, "plan"], env=environment, text=True) == "OpenTofu v1.10.0 plan\n"
        )
    assert terraform.environment(tmp_path / "lab", environment) == environment


def test_launcher_is_not_taken_for_the_users_program(tmp_path: Path) -> None:
    program = write_script(tmp_path / "own/terraform", "echo Terraform v1.9.2")
    environment = Terraform(program, "", None).environment(
        tmp_path / "lab", CONNECTED | {"PATH": str(program.parent)}
    )
    assert find_own_program(environment) == (program, "Terraform v1.9.2")


@pytest.mark.parametrize("change", [{"AWS_ACCESS_KEY_ID": "other"}, {"AWS_ENDPOINT_URL": ""}])
def test_environment_outside_the_lab_is_refused(tmp_path: Path, change: dict[str, str]) -> None:
    with pytest.raises(RuntimeUnavailableError, match="isn't connected to the lab"):
        Terraform(tmp_path / "tofu", "", None).environment(tmp_path / "lab", CONNECTED | change)
    assert not (tmp_path / "lab").exists()
