"""After an update: the process of the region is replaced once, its clusters go on, and nobody is cut off for it."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from aurora_lab.course.kernel_connection import OUTDATED_REGION_WARNING, connect_to_region
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import ReleaseAge
from aurora_lab.emulator.controlplane import release
from aurora_lab.emulator.controlplane.store import Store
from support.commands import run_command
from support.live.region import LocalRegion, eventually, start_local_region


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    with start_local_region(scale=25.0) as found:
        found.create_cluster(1, prefix="kept")
        yield found


def had_run(region: LocalRegion, *releases: str) -> None:
    """As if these releases had run on the region's home, the last of them now."""
    with closing(Store(region.home.state)) as store:
        store.put("Region", "releases", {"ran": list(releases)})


def test_a_region_of_an_earlier_release_is_replaced(
    region: LocalRegion, capsys: pytest.CaptureFixture[str]
) -> None:
    had_run(region, "0000000000")
    (cluster,) = region.rds.describe_db_clusters()["DBClusters"]
    before = region.info
    with region.connect(cluster["Endpoint"]) as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS item AS SELECT 7 AS i")
        # A cell of another notebook may be at work.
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


def test_many_who_find_it_replace_it_once(region: LocalRegion) -> None:
    had_run(region, "0000000000")
    before = region.info.pid
    with ThreadPoolExecutor(3) as pool:
        found = set(pool.map(lambda _: client.upgrade_region(region.home), range(3)))
    assert len(found) == 1
    assert before not in {info.pid for info in found}


def test_two_releases_do_not_end_each_other_s_region_in_turns(
    region: LocalRegion, capsys: pytest.CaptureFixture[str]
) -> None:
    had_run(region, release.region_code_digest(), "ffffffffff")
    found = client.inspect_running_region(region.home)
    assert found is not None
    assert found.age is ReleaseAge.LATER
    assert connect_to_region(region.home, {}) == found.info
    assert client.upgrade_region(region.home) == found.info
    assert capsys.readouterr().err == ""


def test_a_copy_is_the_same_release_and_a_change_is_another(tmp_path: Path) -> None:
    package = Path(client.__file__).parents[2]
    copy = tmp_path / "aurora_lab"
    shutil.copytree(package, copy, ignore=shutil.ignore_patterns("__pycache__"))

    def told() -> list[str]:
        program = (
            "from aurora_lab.emulator.controlplane.release import code, version; print(version(), code())"
        )
        done = run_command(
            [sys.executable, "-c", program],
            env={**os.environ, "PYTHONPATH": str(tmp_path)},
            cwd=tmp_path,
            check=True,
        )
        return done.stdout.split()

    ours = [release.release_version(), release.region_code_digest()]
    assert told() == ours
    (copy / "view" / "words.py").write_text("")
    version, code = told()
    assert (version == ours[0], code == ours[1]) == (False, True), "a region need not be replaced for that"
    (copy / "cluster" / "sql" / "functions.sql").write_text("")
    assert told()[1] != ours[1]
