"""How a session gets PostGIS, without a download: a module of PostgreSQL stands in for its library."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import upgrade_checks
from aurora_lab.emulator.runtime import package_cache, postgis, rdsutils
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import find_binaries
from support.live.cluster import MASTER, DataPlaneCluster, wait_until
from support.temp_folders import temporary_server_folder

pytestmark = [
    pytest.mark.user,
    pytest.mark.skipif(
        rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None,
        reason="there is no rdsutils for this system",
    ),
]
CREATE = "CREATE EXTENSION IF NOT EXISTS postgis"
SCRIPT = """
    CREATE TABLE spatial_ref_sys (srid int);
    CREATE FUNCTION sounds(text) RETURNS text AS '$libdir/postgis-3', 'soundex' LANGUAGE c STRICT;
"""


@pytest.fixture
def cache(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """An empty folder that takes the place of the user's and of root's, for PostGIS alone."""
    with temporary_server_folder() as folder:
        packages, own = folder / "cache" / "packages", package_cache.cache_folder()
        monkeypatch.setattr(
            postgis, "_path_prefix", lambda of: str(packages / ("postgis" if of == own else "roots"))
        )
        yield packages


def stand_in(wanted: Sequence[str], making: Path, _target: Path) -> None:
    lib, scripts = making / "tree/lib", making / "tree/share/extension"
    lib.mkdir(parents=True)
    scripts.mkdir(parents=True)
    shutil.copy(next(find_binaries().folder.parent.rglob("fuzzystrmatch.so")), lib / "postgis-3.so")
    version = wanted[0].partition("==")[2]
    (scripts / "postgis.control").write_text(f"default_version = '{version}'")
    (scripts / f"postgis--{version}.sql").write_text(SCRIPT)


def kept(cache: Path) -> list[str]:
    return [path.name for path in cache.glob("*") if path.suffix != ".lock"]


def test_it_is_fetched_once_and_only_for_those_who_need_it(
    cache: Path, cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    fetched = []
    monkeypatch.setattr(
        package_cache, "install_conda_packages", lambda *given: fetched.append(stand_in(*given))
    )
    cluster.start(readers=1)
    cluster.query(cluster.one, f"CREATE ROLE guest LOGIN PASSWORD '{MASTER.password}'")
    cluster.query(cluster.one, "GRANT CREATE ON DATABASE shop TO guest")
    assert cluster.query_value(
        cluster.one, "SELECT count(*) FROM pg_available_extensions WHERE name = 'postgis'"
    )
    assert "member of rds_superuser" in str(cluster.expect_error(cluster.one, CREATE, user="guest"))
    assert "read-only" in str(cluster.expect_error(cluster.two, CREATE))
    assert not cache.exists()

    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda name: cluster.query(cluster.one, CREATE, dbname=name), ["shop", "postgres"]))
    assert len(fetched) == 1
    cluster.query(cluster.one, CREATE, user="guest")  # as Django does at each migration
    assert cluster.query_value(cluster.one, "SELECT sounds('Robert')", user="guest") == "R163"
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT to_regproc('sounds')"),
        "the reader has the extension",
    )

    # An emptied cache, and a region that has not started these servers.
    shutil.rmtree(cache)
    monkeypatch.setattr(postgis, "REQUEST_HANDLER", postgis.PostgisRequestHandler())
    cluster.plane.close()
    cluster.plane = cluster.new_plane()
    assert cluster.query_value(cluster.two, "SELECT sounds('Robert')") == "R163"
    assert len(fetched) == 2
    cluster.query(cluster.one, "DROP EXTENSION postgis; CREATE EXTENSION postgis; CREATE EXTENSION citext")


def test_without_it_the_statement_says_why_and_leaves_nothing(
    cache: Path, cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("UV_OFFLINE", "1")
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    cluster.start()
    servers = cluster.plane.servers
    said = cluster.expect_error(cluster.one, CREATE).diag
    assert str(said.message_primary).endswith("needs the network once: connect to it, and try again")
    assert "could not be fetched" in str(said.message_detail)
    assert upgrade_checks.try_fetch_postgis(servers, cluster.runtime) == [said.message_primary]

    def no_build(*_: object) -> None:
        raise RuntimeUnavailableError("Cannot solve the request because of: No candidates were found")

    monkeypatch.setattr(package_cache, "install_conda_packages", no_build)
    assert "conda-forge has no PostGIS for PostgreSQL" in str(cluster.expect_error(cluster.one, CREATE))
    assert kept(cache) == []
    assert upgrade_checks.list_extensions(servers, cluster.one.name) == []

    monkeypatch.setattr(package_cache, "install_conda_packages", stand_in)
    cluster.query(cluster.one, CREATE)
    assert upgrade_checks.uses_lab_postgis(servers, upgrade_checks.list_extensions(servers, cluster.one.name))


@pytest.mark.usefixtures("cache")
@pytest.mark.parametrize(
    ("environment", "said"),
    [
        ({}, "no PostGIS for servers that run in containers"),  # only the embedded runtime names a folder
        ({"AURORA_LAB_POSTGIS": "/nowhere"}, "Reboot the DB instance"),
    ],
)
def test_a_server_that_cannot_find_it_does_not_wait(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch, environment: dict[str, str], said: str
) -> None:
    monkeypatch.setattr(postgis, "server_environment", lambda: environment)
    monkeypatch.setattr(package_cache, "install_conda_packages", stand_in)
    assert said in str(cluster.start().expect_error(cluster.one, CREATE))
