"""Tests the real PostGIS as the master user: AWS's setup steps, dumps, readers, restores and upgrades."""

import psycopg
import pytest

from aurora_lab.emulator.runtime import postgis, rdsutils
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from support.commands import run_command
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, delete_cluster, unique_name
from support.live.upgrades import NEWEST_VERSION, UPGRADE_SECONDS, start_upgrade
from support.waiting import eventually

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(900),
]
SETUP_SQL = """
    CREATE EXTENSION IF NOT EXISTS postgis_raster CASCADE;
    CREATE EXTENSION postgis_topology;
    CREATE EXTENSION postgis_tiger_geocoder CASCADE;
    CREATE TABLE place (name text PRIMARY KEY, at geometry(Point, 4326));
    CREATE INDEX ON place USING gist (at);
    INSERT INTO place VALUES ('Greenwich', 'SRID=4326;POINT(0 51.4779)'), ('Null Island', 'SRID=4326;POINT(0 0)');
    INSERT INTO spatial_ref_sys (srid, proj4text) VALUES (990000, '+proj=webmerc +datum=WGS84 +units=km');
    SELECT topology.CreateTopology('roads', 4326);
"""
EXPECTED_RESULTS = {
    "SELECT name FROM place ORDER BY at <-> 'SRID=4326;POINT(2 48)' LIMIT 1": "Greenwich",
    "SELECT round(max(ST_Y(ST_Transform(at, 3857))) / 1000) FROM place": 6706,  # PROJ, and its database
    "SELECT round(max(ST_Y(ST_Transform(at, 990000)))) FROM place": 6706,
    "SELECT ST_Area(ST_Union(ST_MakeEnvelope(0, 0, 2, 2), ST_MakeEnvelope(1, 1, 3, 3)))": 7,  # GEOS
    "SELECT ST_AsText(ST_GeomFromGML(ST_AsGML('POINT(1 2)'::geometry)))": "POINT(1 2)",  # libxml2
    "SELECT ST_Width(ST_FromGDALRaster(ST_AsPNG(ST_AsRaster(ST_MakeEnvelope(0, 0, 1, 1), 8, 8))))": 8,  # GDAL
    "SELECT name FROM topology.topology": "roads",
}


@pytest.fixture(autouse=True)
def _require_postgis() -> None:
    if rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None:
        pytest.skip("there is no rdsutils for this system")
    try:
        for major in postgis.POSTGIS_VERSIONS:
            postgis.ensure_postgis(major)
    except postgis.PostgisUnavailableError as error:
        pytest.skip(f"{error} ({error.detail})")


def query_results(region: LocalRegion, host: str, **options: str) -> dict[str, object]:
    with region.connect(host, **options) as connection:
        return {query: connection.execute(query.encode()).fetchall()[0][0] for query in EXPECTED_RESULTS}


def test_aws_setup_steps_work_and_dump_restores_without_errors(region: LocalRegion) -> None:
    host = region.describe_cluster(region.create_cluster())["Endpoint"]
    region.query(host, f"CREATE ROLE gis_admin LOGIN PASSWORD '{PASSWORD}'; GRANT rds_superuser TO gis_admin")
    for database in ("maps", "again"):
        region.query(host, f"CREATE DATABASE {database}")
    region.query(host, "GRANT ALL ON DATABASE maps TO gis_admin")
    with region.connect(host, user="gis_admin", dbname="maps") as admin:
        for name in sorted(postgis.EXTENSIONS, reverse=True):
            admin.execute(f"CREATE EXTENSION IF NOT EXISTS {name} CASCADE".encode())
        for schema in ("tiger", "tiger_data", "topology"):
            admin.execute(f"ALTER SCHEMA {schema} OWNER TO gis_admin".encode())
        tables = admin.execute(
            "SELECT oid::regclass::text FROM pg_class WHERE relnamespace::regnamespace::text IN ('tiger', 'topology') "
            "AND relkind IN ('r', 'S', 'v') ORDER BY relkind = 'S'"
        )
        for (table,) in tables.fetchall():
            admin.execute(f"ALTER TABLE {table} OWNER TO gis_admin".encode())
        admin.execute("SET search_path = public, tiger")
        street = admin.execute("SELECT streetname FROM normalize_address('12 Elm Street, Boston, MA')")
        assert street.fetchall() == [("Elm",)]
        # PostgreSQL doesn't call rdsutils' hook when it looks up a function that is SECURITY DEFINER or has a SET
        # clause, so PostGIS's libraries must have no such functions.
        unhooked_functions_sql = (
            "SELECT proname FROM pg_proc WHERE probin ~ 'postgis|address' AND (prosecdef OR proconfig IS NOT "
            "NULL)"
        )
        assert admin.execute(unhooked_functions_sql.encode()).fetchall() == []

    region.query(host, SETUP_SQL)
    assert query_results(region, host) == EXPECTED_RESULTS
    connection_arguments = ("--host", host, "--username", MASTER_USERNAME, "--dbname")
    dump = run_command(
        [client_bin_folder() / "pg_dump", *connection_arguments, "postgres"],
        env=region.environment(),
        check=True,
    ).stdout
    psql = [client_bin_folder() / "psql", "--set=ON_ERROR_STOP=1", *connection_arguments, "again"]
    restored = run_command(psql, input=dump, env=region.environment())
    assert (restored.returncode, restored.stderr) == (0, "")
    assert query_results(region, host, dbname="again") == EXPECTED_RESULTS


def test_postgis_works_on_readers_and_after_failover_restores_and_upgrades(region: LocalRegion) -> None:
    name = region.create_cluster(2, EngineVersion="17.10")
    host, readers = (region.describe_cluster(name)[each] for each in ("Endpoint", "ReaderEndpoint"))
    region.query(host, SETUP_SQL)
    with pytest.raises(psycopg.Error, match="protobuf"):  # as the docs say
        region.query(host, "SELECT ST_AsMVT(place) FROM place")
    eventually(lambda: region.query(readers, "SELECT to_regclass('place')")[0][0], "the reader has the table")
    assert query_results(region, readers) == EXPECTED_RESULTS

    before = region.writer_id(name)
    region.rds.failover_db_cluster(DBClusterIdentifier=name)
    eventually(lambda: region.writer_id(name) != before, "the reader has been promoted")
    region.wait_available(name)
    region.query_with_retry(host, "UPDATE place SET at = ST_SnapToGrid(at, 0.0001) RETURNING name")

    clone, restored = unique_name("clone"), unique_name("restored")
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=clone,
        SourceDBClusterIdentifier=name,
        RestoreType="copy-on-write",
        UseLatestRestorableTime=True,
    )
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=restored,
        SnapshotIdentifier=region.create_snapshot(name),
        Engine="aurora-postgresql",
    )
    for copy in (clone, restored):
        assert query_results(region, region.finish_restore(copy)) == EXPECTED_RESULTS
        delete_cluster(region, copy)

    for version in ("17.11", NEWEST_VERSION):
        start_upgrade(region, name, version, AllowMajorVersionUpgrade=True)
        region.wait_available(name, UPGRADE_SECONDS)
        assert region.describe_cluster(name)["EngineVersion"] == version, region.event_messages(name)
        assert query_results(region, host) == EXPECTED_RESULTS
    region.query(host, "SELECT postgis_extensions_upgrade()")
    versions = region.query(host, "SELECT DISTINCT extversion FROM pg_extension WHERE extname ~ 'postgis'")
    assert versions == [(postgis.POSTGIS_VERSIONS[18],)]
    assert query_results(region, host) == EXPECTED_RESULTS
    assert region.query(host, "SELECT length(ST_AsMVT(place)) > 0 FROM place") == [(True,)]
    # the master user still owns this extension after the upgrades
    region.query(host, "DROP EXTENSION fuzzystrmatch CASCADE")


def test_postgis_data_replicates_to_green_cluster_of_next_major_version(region: LocalRegion) -> None:
    old, new = (region.create_parameter_group(major, rds__logical_replication="1") for major in (17, 18))
    blue = region.describe_cluster(region.create_cluster(DBClusterParameterGroupName=old))
    region.query(blue["Endpoint"], SETUP_SQL)
    created = region.rds.create_blue_green_deployment(
        BlueGreenDeploymentName=unique_name("bg"),
        Source=blue["DBClusterArn"],
        TargetEngineVersion="18",
        TargetDBClusterParameterGroupName=new,
    )["BlueGreenDeployment"]
    identifier = {"BlueGreenDeploymentIdentifier": created["BlueGreenDeploymentIdentifier"]}

    def deployment() -> dict[str, str]:
        return dict(region.rds.describe_blue_green_deployments(**identifier)["BlueGreenDeployments"][0])

    eventually(
        lambda: deployment()["Status"] != "PROVISIONING", "the deployment is provisioned", UPGRADE_SECONDS
    )
    assert deployment()["Status"] == "AVAILABLE", deployment()
    green = region.describe_cluster(deployment()["Target"].split(":")[-1])["Endpoint"]
    region.query(blue["Endpoint"], "INSERT INTO place VALUES ('Quito', 'SRID=4326;POINT(-78.5 -0.2)')")
    eventually(
        lambda: region.query(green, "SELECT 1 FROM place WHERE ST_X(at) < 0"),
        "the row has reached the green cluster",
    )
    assert query_results(region, green) == EXPECTED_RESULTS
    region.rds.delete_blue_green_deployment(**identifier)
    eventually(
        lambda: not region.rds.describe_blue_green_deployments()["BlueGreenDeployments"],
        "the deployment is deleted",
    )
