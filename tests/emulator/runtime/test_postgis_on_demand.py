"""Installing PostGIS on demand. Nothing is downloaded: a PostgreSQL module stands in for its library."""

import shutil
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import upgrade_checks
from aurora_lab.emulator.runtime import package_cache, postgis, rdsutils
from aurora_lab.emulator.runtime.binaries import find_binaries
from aurora_lab.emulator.runtime.downloads import NoBuildError
from support.fakes.script import patch_everywhere
from support.live.cluster import MASTER, DataPlaneCluster, wait_until
from support.temp_folders import temporary_server_folder

pytestmark = [
    pytest.mark.extended,
    pytest.mark.user,
    pytest.mark.skipif(
        rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None,
        reason="there is no rdsutils for this system",
    ),
]
CREATE_POSTGIS_SQL = "CREATE EXTENSION IF NOT EXISTS postgis"
FAKE_EXTENSION_SQL = """
    CREATE TABLE spatial_ref_sys (srid int);
    CREATE FUNCTION sounds(text) RETURNS text AS '$libdir/postgis-3', 'soundex' LANGUAGE c STRICT;
"""


@pytest.fixture
def cache(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """An empty folder that replaces the user's and root's package caches, for PostGIS only."""
    with temporary_server_folder() as folder:
        packages, user_cache = folder / "cache" / "packages", package_cache.cache_folder()
        monkeypatch.setattr(
            postgis,
            "_path_prefix",
            lambda root: str(packages / ("postgis" if root == user_cache else "roots")),
        )
        yield packages


def install_fake_postgis(packages: Sequence[str], staging: Path, _target: Path) -> None:
    lib, scripts = staging / "tree/lib", staging / "tree/share/extension"
    lib.mkdir(parents=True)
    scripts.mkdir(parents=True)
    shutil.copy(next(find_binaries().folder.parent.rglob("fuzzystrmatch.so")), lib / "postgis-3.so")
    version = packages[0].partition("==")[2]
    (scripts / "postgis.control").write_text(f"default_version = '{version}'")
    (scripts / f"postgis--{version}.sql").write_text(FAKE_EXTENSION_SQL)


def cached_names(cache: Path) -> list[str]:
    return [path.name for path in cache.glob("*") if path.suffix != ".lock"]


def test_postgis_is_fetched_once_on_first_authorized_create_extension(
    cache: Path, cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    fetched = []
    patch_everywhere(
        monkeypatch,
        package_cache,
        install_conda_packages=lambda *arguments: fetched.append(install_fake_postgis(*arguments)),
    )
    cluster.start(readers=1)
    cluster.query(cluster.one, f"CREATE ROLE guest LOGIN PASSWORD '{MASTER.password}'")
    cluster.query(cluster.one, "GRANT CREATE ON DATABASE shop TO guest")
    assert cluster.query_value(
        cluster.one, "SELECT count(*) FROM pg_available_extensions WHERE name = 'postgis'"
    )
    assert "member of rds_superuser" in str(
        cluster.expect_error(cluster.one, CREATE_POSTGIS_SQL, user="guest")
    )
    assert "read-only" in str(cluster.expect_error(cluster.two, CREATE_POSTGIS_SQL))
    assert not cache.exists()

    with ThreadPoolExecutor() as pool:
        list(
            pool.map(
                lambda name: cluster.query(cluster.one, CREATE_POSTGIS_SQL, dbname=name), ["shop", "postgres"]
            )
        )
    assert len(fetched) == 1
    cluster.query(cluster.one, CREATE_POSTGIS_SQL, user="guest")  # as Django does at each migration
    assert cluster.query_value(cluster.one, "SELECT sounds('Robert')", user="guest") == "R163"
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT to_regproc('sounds')"),
        "the reader has the extension",
    )

    # The cache is emptied, and a new region adopts the running servers.
    shutil.rmtree(cache)
    monkeypatch.setattr(postgis, "REQUEST_HANDLER", postgis.PostgisRequestHandler())
    cluster.plane.close()
    cluster.plane = cluster.new_plane()
    assert cluster.query_value(cluster.two, "SELECT sounds('Robert')") == "R163"
    assert len(fetched) == 2
    cluster.query(cluster.one, "DROP EXTENSION postgis; CREATE EXTENSION postgis; CREATE EXTENSION citext")


def test_failed_postgis_fetch_reports_reason_and_leaves_no_files(
    cache: Path, cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("UV_OFFLINE", "1")
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    cluster.start()
    servers = cluster.plane.servers
    diagnostics = cluster.expect_error(cluster.one, CREATE_POSTGIS_SQL).diag
    assert "Unset UV_OFFLINE" in diagnostics.message_primary
    assert "could not be fetched" in str(diagnostics.message_detail)
    assert upgrade_checks.try_fetch_postgis(servers, cluster.runtime) == [diagnostics.message_primary]

    def no_build(*_: object) -> None:
        raise NoBuildError("Cannot solve the request because of: No candidates were found")

    patch_everywhere(monkeypatch, package_cache, install_conda_packages=no_build)
    assert "conda-forge has no PostGIS for PostgreSQL" in str(
        cluster.expect_error(cluster.one, CREATE_POSTGIS_SQL)
    )
    assert cached_names(cache) == []
    assert upgrade_checks.list_extensions(servers, cluster.one.name) == []

    patch_everywhere(monkeypatch, package_cache, install_conda_packages=install_fake_postgis)
    cluster.query(cluster.one, CREATE_POSTGIS_SQL)
    assert upgrade_checks.uses_lab_postgis(servers, upgrade_checks.list_extensions(servers, cluster.one.name))


@pytest.mark.usefixtures("cache")
@pytest.mark.parametrize(
    ("environment", "message"),
    [
        ({}, "no PostGIS for servers that run in containers"),  # only the embedded runtime sets the variable
        ({"AURORA_LAB_POSTGIS": "/nowhere"}, "Reboot the DB instance"),
    ],
)
def test_create_extension_fails_with_reason_when_server_lacks_postgis_folder(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch, environment: dict[str, str], message: str
) -> None:
    patch_everywhere(monkeypatch, postgis, server_environment=lambda: environment)
    patch_everywhere(monkeypatch, package_cache, install_conda_packages=install_fake_postgis)
    assert message in str(cluster.start().expect_error(cluster.one, CREATE_POSTGIS_SQL))
