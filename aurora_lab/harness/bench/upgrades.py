"""Measures the write downtime of a major upgrade: blue/green, and with a manual `pg_upgrade`.

With `--large`, it also measures the total time to upgrade a database with many tables.
"""

import time
from collections.abc import Iterator
from functools import partial
from typing import Any

from aurora_lab.common.ports import find_free_port
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.versions import ensure_binaries
from aurora_lab.harness.bench import pgbench
from aurora_lab.harness.bench.failover import CREATE_TABLE_SQL, TIMEOUT_SECONDS, measure_downtime
from aurora_lab.harness.bench.measuring import time_call
from aurora_lab.harness.bench.region import BenchRegion, cluster_folder, writer_resource_id
from aurora_lab.harness.bench.report import ResultRow
from aurora_lab.testing.cluster import ProgramCluster

TARGET_VERSION = "18"
TABLE_COUNT = 2000
POLL_SECONDS = 0.2
BASELINE_LABEL = "pg_upgrade by hand"
_CREATE_ORDERS_SQL = """
    CREATE TABLE orders_{number} (id int PRIMARY KEY, note text);
    INSERT INTO orders_{number} SELECT i, md5(i::text) FROM generate_series(1, 10) AS i
"""
_INITDB_OPTIONS = (
    "--username=rdsadmin --auth=trust --encoding=UTF8 --no-locale --wal-segsize=1 --locale-provider=builtin "
    "--builtin-locale=C.UTF-8 --no-data-checksums"
)
_TRUST_HBA_CONF = "local all all trust\nhost all all samenet trust\n"


def measure_upgrades(bench: BenchRegion) -> Iterator[ResultRow]:
    cluster = _create_loaded_cluster(bench)
    by_hand = _time_manual_upgrade(cluster)
    cluster.delete()
    label = "write downtime of a major upgrade, blue/green"
    yield ResultRow(label, _measure_blue_green_downtime(bench), "s", by_hand, BASELINE_LABEL, at_most=1)
    if bench.large:
        yield _measure_many_tables(bench.create_cluster(1))


def _create_loaded_cluster(bench: BenchRegion, **params: Any) -> ProgramCluster:
    """Create a cluster with one instance and pgbench's tables."""
    cluster = bench.create_cluster(1, **params)
    pgbench.run_pgbench(pgbench.direct_conninfo(cluster), pgbench.INIT_OPTIONS)
    with cluster.connect() as connection:
        # Create the table for `measure_downtime` now, because DDL would break a blue/green deployment.
        connection.execute(CREATE_TABLE_SQL)
    return cluster


def _measure_many_tables(cluster: ProgramCluster) -> ResultRow:
    """Time an upgrade until the cluster is available, including prechecks, the snapshot and the new backup."""
    with cluster.connect() as connection:
        for number in range(TABLE_COUNT):
            connection.execute(_CREATE_ORDERS_SQL.format(number=number).encode())
    baseline = _time_manual_upgrade(cluster)

    def upgrade() -> None:
        _request_upgrade(cluster)
        wait_or_raise(
            partial(_is_upgraded, cluster), "the cluster is upgraded", TIMEOUT_SECONDS, POLL_SECONDS
        )

    label = f"major upgrade of {TABLE_COUNT:,} tables, until it is available"
    return ResultRow(label, time_call(upgrade), "s", baseline, BASELINE_LABEL, at_most=2)


def _request_upgrade(cluster: ProgramCluster) -> None:
    cluster.rds.modify_db_cluster(
        DBClusterIdentifier=cluster.name,
        EngineVersion=TARGET_VERSION,
        AllowMajorVersionUpgrade=True,
        ApplyImmediately=True,
    )


def _is_upgraded(cluster: ProgramCluster) -> bool:
    description = cluster.describe()
    return bool(
        description["EngineVersion"].startswith(TARGET_VERSION) and description["Status"] == "available"
    )


def _measure_blue_green_downtime(bench: BenchRegion) -> float:
    rds = bench.rds
    for major in ("17", TARGET_VERSION):
        group = {"DBClusterParameterGroupName": f"logical-{major}"}
        family = f"aurora-postgresql{major}"
        rds.create_db_cluster_parameter_group(**group, DBParameterGroupFamily=family, Description="bench")
        parameter = {
            "ParameterName": "rds.logical_replication",
            "ParameterValue": "1",
            "ApplyMethod": "pending-reboot",
        }
        rds.modify_db_cluster_parameter_group(**group, Parameters=[parameter])
    cluster = _create_loaded_cluster(bench, DBClusterParameterGroupName="logical-17")
    created = rds.create_blue_green_deployment(
        BlueGreenDeploymentName="bench",
        Source=cluster.describe()["DBClusterArn"],
        TargetEngineVersion=TARGET_VERSION,
        TargetDBClusterParameterGroupName=f"logical-{TARGET_VERSION}",
    )["BlueGreenDeployment"]
    deployment = {"BlueGreenDeploymentIdentifier": created["BlueGreenDeploymentIdentifier"]}

    def status() -> str:
        (description,) = rds.describe_blue_green_deployments(**deployment)["BlueGreenDeployments"]
        return str(description["Status"])

    wait_or_raise(lambda: status() == "AVAILABLE", "the green cluster is replicating")
    return measure_downtime(
        cluster.connect,
        partial(rds.switchover_blue_green_deployment, **deployment),
        lambda: status() == "SWITCHOVER_COMPLETED",
    )


def _time_manual_upgrade(cluster: ProgramCluster) -> float:
    """Upgrade a copy of the cluster's data with `pg_upgrade`. Return the seconds until the new server is up."""
    source = cluster_folder(cluster) / "instances" / writer_resource_id(cluster)
    version = cluster.rds.stop_db_cluster(DBClusterIdentifier=cluster.name)["DBCluster"]["EngineVersion"]
    wait_or_raise(lambda: cluster.describe()["Status"] == "stopped", "the cluster has stopped")
    runtime = EmbeddedRuntime(ensure_binaries(TARGET_VERSION))
    folder = cluster.home.data / "by-hand"
    old = folder / "old"
    new = folder / "new"
    runtime.make_folder(folder)
    runtime.copy_tree(source, old)
    runtime.run_tool(folder, "initdb", "-D", str(new), *_INITDB_OPTIONS.split())
    for data in (old, new):
        runtime.write(data / "postgresql.conf", "fsync = off\nmax_wal_senders = 10\n")
        runtime.write(data / "pg_hba.conf", _TRUST_HBA_CONF)
    started = time.perf_counter()
    runtime.run_tool(
        folder,
        "pg_upgrade",
        f"--old-bindir={ensure_binaries(version).folder}",
        f"--old-datadir={old}",
        f"--new-datadir={new}",
        "--username=rdsadmin",
        f"--socketdir={folder}",
        seconds=TIMEOUT_SECONDS,
    )
    server = runtime.start(ServerSpec("bench-by-hand", folder, new, find_free_port()))
    seconds = time.perf_counter() - started
    server.stop()
    runtime.remove_tree(folder)
    cluster.rds.start_db_cluster(DBClusterIdentifier=cluster.name)
    cluster.wait_until_healthy()
    return seconds
