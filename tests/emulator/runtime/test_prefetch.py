"""Tests which failures of a download fail the build of an image."""

from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import package_cache, prefetch
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import NoBuildError
from aurora_lab.emulator.runtime.mysql import binaries as mysql
from support.fakes.script import patch_everywhere


@pytest.mark.parametrize("package", ["PostGIS", "MySQL"])
@pytest.mark.parametrize(("error", "status"), [(NoBuildError, 0), (RuntimeUnavailableError, 1)])
def test_optional_package_is_skipped_only_if_the_system_has_no_build(
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    *,
    package: str,
    error: type[Exception],
    status: int,
) -> None:
    def fail(*_: object) -> None:
        raise error("the cause")

    tasks = {name: task for name, task in prefetch.download_tasks().items() if package in name}
    monkeypatch.setattr(prefetch, "download_tasks", lambda: tasks)
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path)
    monkeypatch.setattr(package_cache, "SHARED_CACHE", tmp_path)
    patch_everywhere(monkeypatch, package_cache, install_conda_packages=fail)
    monkeypatch.setattr(mysql, "_system_folders", tuple)
    monkeypatch.delenv(mysql.BIN_VARIABLE, raising=False)
    assert prefetch.main() == status
    output = capsys.readouterr()
    assert (output.err.count("the cause") if status else output.out.count(" is skipped: ")) == len(tasks) > 0
