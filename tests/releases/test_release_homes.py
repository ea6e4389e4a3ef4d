"""Tests of preparing a release's home: the cache, and checkouts without the commit."""

import shutil
import sys
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.store import SCHEMA_VERSION
from support.commands import run_command
from support.releases import release_homes
from support.releases.commits import RELEASE_BY_STATE_VERSION, RELEASES, releases_with
from support.releases.release_homes import FILL_SCRIPT, cache_path, ensure_home_archive, missing_commit_reason

pytestmark = pytest.mark.extended


@pytest.mark.skipif(shutil.which("git") is None, reason="git is not installed")
def test_missing_commit_reason_distinguishes_archive_shallow_and_other_repo(tmp_path: Path) -> None:
    full, shallow = tmp_path / "full", tmp_path / "shallow"
    full.mkdir()
    assert "use `git clone`" in missing_commit_reason("0f9fba8", full)
    git = ["git", "-C", str(full), "-c", "user.name=test", "-c", "user.email=test@example.com"]
    run_command([*git, "init"], check=True)
    for message in ("released", "later"):
        run_command(
            [*git, "commit", "--allow-empty", "--no-gpg-sign", "--no-verify", "-m", message], check=True
        )
    released = run_command([*git, "rev-parse", "HEAD~"], check=True).stdout.strip()
    run_command([*git, "clone", "--depth=1", full.as_uri(), shallow], check=True)
    assert missing_commit_reason(released, full) == ""
    assert "git fetch --unshallow" in missing_commit_reason(released, shallow)
    assert "doesn't have that commit" in missing_commit_reason("0f9fba8", full)


def test_home_archive_is_built_once_per_release_and_features(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    builds = []

    def make(_release: str, features: tuple[str, ...], target: Path) -> None:
        builds.append(features)
        target.touch()

    monkeypatch.setattr(release_homes.platformdirs, "user_cache_path", lambda _name: tmp_path)
    monkeypatch.setattr(release_homes, "_build_home_archive", make)
    for features in ((), (), ("mysql",)):
        assert ensure_home_archive("0f9fba8", features) == cache_path("0f9fba8", features)
    assert builds == [(), ("mysql",)]


def test_ci_opens_a_home_of_each_earlier_version_of_the_state() -> None:
    assert set(range(1, SCHEMA_VERSION)) <= set(RELEASE_BY_STATE_VERSION)
    in_ci = {case.values[0] for case in releases_with() if not case.marks}
    assert in_ci == {"0f9fba8", list(RELEASES)[-1], *RELEASE_BY_STATE_VERSION.values()}


def test_fill_script_refuses_to_run_without_local_endpoint(tmp_path: Path) -> None:
    # Without a region or keys in this environment, boto3 could not make a call even if the guard failed.
    result = run_command(
        [sys.executable, FILL_SCRIPT], env={"HOME": str(tmp_path), "AWS_EC2_METADATA_DISABLED": "true"}
    )
    assert result.returncode == 1
    assert "isn't connected to a local region" in result.stderr
