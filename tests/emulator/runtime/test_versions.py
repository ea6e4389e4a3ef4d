"""Tests the offered PostgreSQL versions, and the fallback when one is unavailable."""

from collections.abc import Callable
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import binaries, package_cache, versions
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import Binaries, find_binaries
from aurora_lab.emulator.runtime.versions import (
    OFFERED_VERSIONS,
    ensure_binaries,
    offered_versions,
    parse_version,
)
from support.fakes.script import patch_everywhere, patch_imports

SetVersions = Callable[..., None]


def test_versions_sort_numerically_and_offer_includes_local_version() -> None:
    assert parse_version("17.10") > parse_version("17.9")
    assert offered_versions("17.10") == ["17.10", "17.11", "18.6"]
    assert offered_versions("15.18")[0] == "15.18"


def test_ensure_binaries_returns_default_binaries_for_their_version() -> None:
    default = find_binaries()
    assert ensure_binaries(default.version) == default


@pytest.fixture
def set_versions(monkeypatch: pytest.MonkeyPatch) -> SetVersions:
    """Return a function that sets which versions the lab has, which it can download, and which the system has."""

    def fake_binaries(version: str, source: str = "lab") -> Binaries:
        return Binaries(Path("bin"), version, source, {})

    def configure(*installed: str, fetches: tuple[str, ...] = (), system: tuple[str, ...] = ()) -> None:
        def download(version: str) -> Binaries:
            if version in fetches:
                return fake_binaries(version)
            raise RuntimeUnavailableError(f"PostgreSQL {version} could not be fetched")

        monkeypatch.setattr(
            versions, "_local_binaries", lambda: [fake_binaries(version) for version in installed]
        )
        monkeypatch.setattr(
            versions, "_system_binaries", lambda: [fake_binaries(version, "system") for version in system]
        )
        patch_imports(monkeypatch, versions, binaries, ensure_downloaded_binaries=download)

    return configure


@pytest.mark.parametrize(
    ("installed", "fetches", "requested", "expected"),
    [
        (("17.12",), OFFERED_VERSIONS, "17.10", "17.10"),
        (("17.12", "17.11"), (), "17.11", "17.11"),
        # A home can outlive the minor version that it was created with.
        (("17.12",), (), "17.10", "17.12"),
        (("17.12",), OFFERED_VERSIONS, "17.1", "17.12"),
        (("15.18",), OFFERED_VERSIONS, "17.1", "17.11"),
        (("15.18",), ("17.11",), "17.10", "17.11"),
        (("17.12", "18.9"), (), "18.6", "18.9"),
    ],
)
def test_ensure_binaries_prefers_exact_version_then_later_minor(
    set_versions: SetVersions,
    installed: tuple[str, ...],
    fetches: tuple[str, ...],
    requested: str,
    expected: str,
) -> None:
    set_versions(*installed, fetches=fetches)
    assert ensure_binaries(requested).version == expected


@pytest.mark.parametrize(
    ("installed", "fetches", "system", "requested", "expected"),
    [
        ((), ("16.14",), "16.14", "16.14", ("16.14", "lab")),
        ((), ("18.6",), "18.9", "18", ("18.6", "lab")),
        (("17.11",), (), "17.12", "17.1", ("17.11", "lab")),
        ((), (), "16.14", "16.14", ("16.14", "system")),
        (("17.11",), ("17.11",), "17.12", "17.12", ("17.12", "system")),
    ],
)
def test_systems_postgresql_serves_only_if_the_lab_cannot_have_its_own(
    set_versions, *, installed, fetches, system, requested, expected
) -> None:
    set_versions(*installed, fetches=fetches, system=(system,))
    selected = ensure_binaries(requested)
    assert (selected.version, selected.source) == expected


def test_unavailable_major_version_raises_error_with_reason(set_versions: SetVersions) -> None:
    set_versions("17.12")
    with pytest.raises(RuntimeUnavailableError, match=r"PostgreSQL 18\.6 could not be fetched"):
        ensure_binaries("18.6")
    with pytest.raises(RuntimeUnavailableError, match=r"PostgreSQL 19\.1 is not on this machine"):
        ensure_binaries("19.1")


def test_main_downloads_all_available_versions_and_fails_if_any_is_missing(
    set_versions: SetVersions, capsys: pytest.CaptureFixture[str]
) -> None:
    set_versions(fetches=OFFERED_VERSIONS)
    assert versions.main() == 0
    assert capsys.readouterr().out.splitlines() == [
        f"PostgreSQL {version} is here" for version in OFFERED_VERSIONS
    ]
    set_versions(fetches=("18.6",))
    assert versions.main() == 1
    assert "PostgreSQL 18.6 is here" in capsys.readouterr().out


def test_postgres_in_shared_cache_is_used_without_download(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    default = find_binaries()
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path)
    monkeypatch.setattr(package_cache, "SHARED_CACHE", default.folder.parents[2])
    monkeypatch.setattr(package_cache, "_download_postgres", None)
    assert binaries.ensure_downloaded_binaries(default.version) == default
    assert list(tmp_path.rglob("bin")) == []
