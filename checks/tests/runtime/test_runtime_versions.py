"""The versions of PostgreSQL that the lab offers, and what it does where one cannot be had."""

from __future__ import annotations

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

Have = Callable[..., None]


def test_versions_are_in_their_order() -> None:
    assert parse_version("17.10") > parse_version("17.9")
    assert offered_versions("17.10") == ["17.10", "17.11", "18.6"]
    assert offered_versions("15.18")[0] == "15.18"


def test_the_labs_own_version_is_at_hand() -> None:
    own = find_binaries()
    assert ensure_binaries(own.version) == own


@pytest.fixture
def have(monkeypatch: pytest.MonkeyPatch) -> Have:
    """Makes a machine that has some versions, and can fetch others."""

    def of(version: str) -> Binaries:
        return Binaries(Path("bin"), version, "a test", {})

    def machine(*here: str, fetches: tuple[str, ...] = ()) -> None:
        def packaged(version: str) -> Binaries:
            if version in fetches:
                return of(version)
            raise RuntimeUnavailableError(f"PostgreSQL {version} could not be fetched")

        monkeypatch.setattr(versions, "_local_binaries", lambda: [of(version) for version in here])
        monkeypatch.setattr(versions, "ensure_downloaded_binaries", packaged)

    return machine


@pytest.mark.parametrize(
    ("here", "fetches", "wanted", "found"),
    [
        (("17.12",), OFFERED_VERSIONS, "17.10", "17.10"),
        (("17.12", "17.11"), (), "17.11", "17.11"),
        # A home outlives the package with the minor version that it was made with.
        (("17.12",), (), "17.10", "17.12"),
        (("17.12",), OFFERED_VERSIONS, "17.1", "17.12"),
        (("15.18",), OFFERED_VERSIONS, "17.1", "17.11"),
        (("15.18",), ("17.11",), "17.10", "17.11"),
        (("17.12", "18.9"), (), "18.6", "18.9"),
    ],
)
def test_a_version_or_a_later_minor_one(
    have: Have, here: tuple[str, ...], fetches: tuple[str, ...], wanted: str, found: str
) -> None:
    have(*here, fetches=fetches)
    assert ensure_binaries(wanted).version == found


def test_one_that_cannot_be_had_says_why(have: Have) -> None:
    have("17.12")
    with pytest.raises(RuntimeUnavailableError, match=r"PostgreSQL 18\.6 could not be fetched"):
        ensure_binaries("18.6")
    with pytest.raises(RuntimeUnavailableError, match=r"PostgreSQL 19\.1 is not on this machine"):
        ensure_binaries("19.1")


def test_all_are_fetched_ahead_as_far_as_they_can_be_had(
    have: Have, capsys: pytest.CaptureFixture[str]
) -> None:
    have(fetches=OFFERED_VERSIONS)
    assert versions.main() == 0
    assert capsys.readouterr().out.splitlines() == [
        f"PostgreSQL {version} is here" for version in OFFERED_VERSIONS
    ]
    have(fetches=("18.6",))
    assert versions.main() == 1
    assert "PostgreSQL 18.6 is here" in capsys.readouterr().out


def test_what_root_has_fetched_does_for_everybody(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    own = find_binaries()
    monkeypatch.setattr(package_cache, "cache_folder", lambda: tmp_path)
    monkeypatch.setattr(package_cache, "SHARED_CACHE", own.folder.parents[2])
    monkeypatch.setattr(package_cache, "_download_postgres", None)
    assert binaries.ensure_downloaded_binaries(own.version) == own
    assert list(tmp_path.rglob("bin")) == []
