"""Tests of replacing a running region after an update: only once, and without dropping clients."""

import os
import shutil
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from aurora_lab.course.kernel.kernel_connection import OUTDATED_REGION_WARNING, connect_to_region
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import ReleaseAge
from aurora_lab.emulator.controlplane import release
from aurora_lab.emulator.controlplane.store import Store
from support.commands import run_command
from support.live.region import LocalRegion, eventually, start_local_region

pytestmark = pytest.mark.extended


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    with start_local_region(scale=25.0) as started:
        started.create_cluster(1, prefix="kept")
        yield started


def set_release_history(region: LocalRegion, *releases: str) -> None:
    """Record that these releases have run on the region's home. The last one is running now."""
    with closing(Store(region.home.state)) as store:
        store.put("Region", "releases", {"ran": list(releases)})


def test_outdated_region_is_restarted_once_idle_and_keeps_data_and_settings(
    region: LocalRegion, capsys: pytest.CaptureFixture[str]
) -> None:
    set_release_history(region, "0000000000")
    (cluster,) = region.rds.describe_db_clusters()["DBClusters"]
    before = region.info
    with region.connect(cluster["Endpoint"]) as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS item AS SELECT 7 AS i")
        # A region with an open connection is not restarted, because a cell of another notebook could be using it.
        connect_to_region(region.home, {})
        assert OUTDATED_REGION_WARNING in capsys.readouterr().err
        assert region.info == before
    eventually(lambda: client.inspect_running_region(region.home).connections == 0, "the client has left")  # type: ignore[union-attr]
    environment: dict[str, str] = {}
    after = connect_to_region(region.home, environment)
    assert "aurora-lab has been updated" in capsys.readouterr().err
    assert after.pid != before.pid
    assert (after.url, after.runtime) == (before.url, before.runtime)
    assert environment["AWS_ENDPOINT_URL"] == after.url
    assert client.region_status(region.home)["scale"] == 25.0
    region.wait_available(cluster["DBClusterIdentifier"])
    assert region.query(cluster["Endpoint"], "SELECT i FROM item") == [(7,)]
    assert client.region_status(region.home)["releases"] == ["0000000000", release.region_code_digest()]


@pytest.mark.parametrize("command", ["doctor", "status", "env"])
def test_command_says_when_the_region_runs_an_earlier_release(region: LocalRegion, command: str) -> None:
    def advises_a_restart(*releases: str) -> bool:
        set_release_history(region, *releases)
        result = run_command([sys.executable, "-m", "aurora_lab.cli", command, "--home", region.home.folder])
        return "restarts it with this release" in " ".join((result.stdout + result.stderr).split())

    assert advises_a_restart("0000000000")
    assert not advises_a_restart(release.region_code_digest())


def test_concurrent_upgrades_restart_region_only_once(region: LocalRegion) -> None:
    set_release_history(region, "0000000000")
    before = region.info.pid
    with ThreadPoolExecutor(3) as pool:
        infos = set(pool.map(lambda _: client.upgrade_region(region.home), range(3)))
    assert len(infos) == 1
    assert before not in {info.pid for info in infos}


def test_region_of_later_release_is_not_restarted(
    region: LocalRegion, capsys: pytest.CaptureFixture[str]
) -> None:
    set_release_history(region, release.region_code_digest(), "ffffffffff")
    running = client.inspect_running_region(region.home)
    assert running is not None
    assert running.age is ReleaseAge.LATER
    assert connect_to_region(region.home, {}) == running.info
    assert client.upgrade_region(region.home) == running.info
    assert capsys.readouterr().err == ""


def test_region_code_digest_ignores_copying_and_changes_only_with_region_code(tmp_path: Path) -> None:
    package = Path(client.__file__).parents[2]
    copy = tmp_path / "aurora_lab"
    shutil.copytree(package, copy, ignore=shutil.ignore_patterns("__pycache__"))

    def version_and_digest_of_copy() -> list[str]:
        program = (
            "from aurora_lab.emulator.controlplane.release import region_code_digest, release_version\n"
            "print(release_version(), region_code_digest())"
        )
        result = run_command(
            [sys.executable, "-c", program],
            env={**os.environ, "PYTHONPATH": str(tmp_path)},
            cwd=tmp_path,
            check=True,
        )
        return result.stdout.split()

    original = [release.release_version(), release.region_code_digest()]
    assert version_and_digest_of_copy() == original
    (copy / "course" / "views" / "words.py").write_text("")
    version, code = version_and_digest_of_copy()
    assert (version == original[0], code == original[1]) == (False, True), (
        "a change to course code changes the version, but not the digest of the region's code"
    )
    (copy / "emulator" / "dataplane" / "sql" / "functions.sql").write_text("")
    assert version_and_digest_of_copy()[1] != original[1]
