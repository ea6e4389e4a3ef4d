"""Why PostGIS can't be installed, without a download."""

from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import package_cache, postgis
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.dataplane import fail_with
from support.fakes.script import patch_everywhere


@pytest.fixture(autouse=True)
def empty_cache(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.delenv(postgis.DISABLE_VARIABLE, raising=False)
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path / "cache")
    monkeypatch.setattr(package_cache, "SHARED_CACHE", tmp_path / "shared")


@pytest.mark.parametrize(
    ("major", "error", "message", "detail"),
    [
        (9, AssertionError(), "no PostGIS for PostgreSQL 9 on this system", "17 and 18."),
        (
            17,
            RuntimeUnavailableError("No space left on device"),
            "packages has no room for PostGIS",
            "No space left on device",
        ),
        (
            17,
            PermissionError(13, "Permission denied"),
            r"packages \(Permission denied\): fix that",
            "Permission denied",
        ),
    ],
)
def test_failed_installation_says_what_to_do(
    monkeypatch: pytest.MonkeyPatch, major: int, error: Exception, message: str, detail: str
) -> None:
    patch_everywhere(monkeypatch, package_cache, install_conda_packages=fail_with(error))
    with pytest.raises(postgis.PostgisUnavailableError, match=message) as raised:
        postgis.ensure_postgis(major)
    assert str(raised.value.detail).endswith(detail)


def test_region_that_grades_downloads_nothing(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    patch_everywhere(monkeypatch, package_cache, install_conda_packages=fail_with(AssertionError()))
    monkeypatch.setenv(postgis.DISABLE_VARIABLE, "1")
    with pytest.raises(postgis.PostgisUnavailableError, match="grades a notebook") as raised:
        postgis.ensure_postgis(17)
    assert (raised.value.detail, list(tmp_path.iterdir())) == ("No exercise needs it.", [])
