"""Measures the write downtime of a major upgrade: in place, blue/green, and with a manual `pg_upgrade`.

With `--large`, it also measures the total time to upgrade a database with many tables.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

from aurora_lab.cli.bench.failover import measure_downtime
from aurora_lab.cli.bench.pgbench import build_tls_login, router_and_server_addresses, run_pgbench
from aurora_lab.cli.bench.region import time_call
from aurora_lab.cli.bench.report import ResultRow
from aurora_lab.common.ports import find_free_port
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.versions import ensure_binaries
from aurora_lab.testing.cluster import ProgramCluster

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import BenchRegion

TARGET_VERSION = "18"
PGBENCH_SCALE = 10
"""This scale factor gives about 150 MB of tables."""
TABLE_COUNT = 2000
UPGRADE_TIMEOUT_SECONDS = 300.0
POLL_SECONDS = 0.2
BASELINE_LABEL = "pg_upgrade by hand"
_CREATE_TABLE_SQL = """
    CREATE TABLE orders_{number} (id int PRIMARY KEY, note text);
    INSERT INTO orders_{number} SELECT i, md5(i::text) FROM generate_series(1, 10) AS i
"""
_TRUST_HBA_CONF = "local all all trust\nhost all all samenet trust\n"


def measure_upgrades(bench: BenchRegion) -> list[ResultRow]:
    """Measure each method's write downtime, on a new single-instance cluster with the same data."""
    in_place = _measure_in_place_downtime(bench)
    blue_green = _measure_blue_green_downtime(bench)
    cluster = _create_loaded_cluster(bench)
    baseline = _time_manual_upgrade(bench, cluster)
    cluster.delete()
    target_met = blue_green < baseline
    return [
        ResultRow("write downtime of a major upgrade, in place", in_place, "s", baseline, BASELINE_LABEL),
        ResultRow(
            "the same, blue/green switchover", blue_green, "s", baseline, BASELINE_LABEL, "less", target_met
        ),
        *([_measure_many_tables(bench)] if bench.large else []),
    ]


def _measure_many_tables(bench: BenchRegion) -> ResultRow:
    """Time an upgrade until the cluster is available, including prechecks, the snapshot and the new backup."""
    cluster = bench.create_cluster(1)
    cluster.wait_until_healthy()
    with cluster.connect() as connection:
        for number in range(TABLE_COUNT):
            connection.execute(_CREATE_TABLE_SQL.format(number=number).encode())
    baseline = _time_manual_upgrade(bench, cluster)

    def upgrade() -> None:
        _request_upgrade(bench, cluster)
        wait_or_raise(
            lambda: _is_upgraded(bench, cluster),
            "the cluster is upgraded",
            UPGRADE_TIMEOUT_SECONDS,
            POLL_SECONDS,
        )

    seconds = time_call(upgrade)
    label = f"major upgrade of {TABLE_COUNT:,} tables, until it is available"
    return ResultRow(label, seconds, "s", baseline, BASELINE_LABEL, "at most 2 x", seconds <= 2 * baseline)


def _measure_in_place_downtime(bench: BenchRegion) -> float:
    cluster = _create_loaded_cluster(bench)
    downtime = measure_downtime(
        cluster.connect,
        lambda: _request_upgrade(bench, cluster),
        lambda: _is_upgraded(bench, cluster),
        UPGRADE_TIMEOUT_SECONDS,
    )
    cluster.delete()
    return downtime


def _request_upgrade(bench: BenchRegion, cluster: ProgramCluster) -> None:
    bench.rds.modify_db_cluster(
        DBClusterIdentifier=cluster.name,
        EngineVersion=TARGET_VERSION,
        AllowMajorVersionUpgrade=True,
        ApplyImmediately=True,
    )


def _is_upgraded(bench: BenchRegion, cluster: ProgramCluster) -> bool:
    description = _describe_cluster(bench, cluster.name)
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
    cluster = _create_loaded_cluster(bench)
    name = cluster.name
    rds.modify_db_cluster(DBClusterIdentifier=name, DBClusterParameterGroupName="logical-17")
    rds.reboot_db_instance(DBInstanceIdentifier=f"{name}-1")
    wait_or_raise(
        lambda: _describe_instance(bench, f"{name}-1")["DBInstanceStatus"] == "available",
        "the instance has rebooted",
    )
    created = rds.create_blue_green_deployment(
        BlueGreenDeploymentName="bench",
        Source=_describe_cluster(bench, name)["DBClusterArn"],
        TargetEngineVersion=TARGET_VERSION,
        TargetDBClusterParameterGroupName=f"logical-{TARGET_VERSION}",
    )["BlueGreenDeployment"]
    deployment = {"BlueGreenDeploymentIdentifier": created["BlueGreenDeploymentIdentifier"]}

    def status() -> str:
        (description,) = rds.describe_blue_green_deployments(**deployment)["BlueGreenDeployments"]
        return str(description["Status"])

    wait_or_raise(lambda: status() == "AVAILABLE", "the green cluster is replicating")
    downtime = measure_downtime(
        cluster.connect,
        lambda: rds.switchover_blue_green_deployment(**deployment),
        lambda: status() == "SWITCHOVER_COMPLETED",
        UPGRADE_TIMEOUT_SECONDS,
    )
    rds.delete_blue_green_deployment(**deployment)
    wait_or_raise(
        lambda: not rds.describe_blue_green_deployments()["BlueGreenDeployments"], "the deployment is gone"
    )
    for leftover in (cluster, ProgramCluster(bench.home, f"{name}-old1", cluster.login)):
        leftover.delete()
    return downtime


def _time_manual_upgrade(bench: BenchRegion, cluster: ProgramCluster) -> float:
    """Upgrade a copy of the cluster's data with `pg_upgrade`. Return the seconds until the new server is up."""
    name = cluster.name
    description = _describe_cluster(bench, name)
    instance = _describe_instance(bench, f"{name}-1")
    bench.rds.stop_db_cluster(DBClusterIdentifier=name)
    wait_or_raise(lambda: _describe_cluster(bench, name)["Status"] == "stopped", "the cluster has stopped")
    old_runtime, new_runtime = (
        EmbeddedRuntime(ensure_binaries(version))
        for version in (description["EngineVersion"], TARGET_VERSION)
    )
    folder = bench.home.data / "by-hand"
    new_runtime.make_folder(folder)
    source = bench.home.data / "clusters" / description["DbClusterResourceId"].lower() / "instances"
    old_runtime.copy_tree(source / instance["DbiResourceId"].lower(), folder / "old")
    options = ["--username=rdsadmin", "--auth=trust", "--encoding=UTF8", "--no-locale", "--wal-segsize=1"]
    options += ["--locale-provider=builtin", "--builtin-locale=C.UTF-8", "--no-data-checksums"]
    new_runtime.run_tool(folder, "initdb", "-D", str(folder / "new"), *options)
    for data, runtime in ((folder / "old", old_runtime), (folder / "new", new_runtime)):
        runtime.write(data / "postgresql.conf", "fsync = off\nmax_wal_senders = 10\n")
        runtime.write(data / "pg_hba.conf", _TRUST_HBA_CONF)
    started = time.perf_counter()
    new_runtime.run_tool(
        folder,
        "pg_upgrade",
        f"--old-bindir={new_runtime.old_bindir(description['EngineVersion'])}",
        f"--old-datadir={folder / 'old'}",
        f"--new-datadir={folder / 'new'}",
        "--username=rdsadmin",
        f"--socketdir={folder}",
        seconds=UPGRADE_TIMEOUT_SECONDS,
    )
    server = new_runtime.start(ServerSpec("bench-by-hand", folder, folder / "new", find_free_port()))
    seconds = time.perf_counter() - started
    server.stop()
    new_runtime.remove_tree(folder)
    bench.rds.start_db_cluster(DBClusterIdentifier=name)
    cluster.wait_until_healthy()
    return seconds


def _create_loaded_cluster(bench: BenchRegion) -> ProgramCluster:
    """Create a cluster with one instance and pgbench's tables."""
    cluster = bench.create_cluster(1)
    cluster.wait_until_healthy()
    run_pgbench(
        build_tls_login(cluster, router_and_server_addresses(cluster)[0]),
        "-i",
        "-s",
        str(PGBENCH_SCALE),
        "-q",
    )
    with cluster.connect() as connection:
        # Create the table for `measure_downtime` now, because DDL would break a blue/green deployment.
        connection.execute("CREATE TABLE beats (n int)")
    return cluster


def _describe_cluster(bench: BenchRegion, name: str) -> dict[str, Any]:
    cluster: dict[str, Any] = bench.rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]
    return cluster


def _describe_instance(bench: BenchRegion, name: str) -> dict[str, Any]:
    instance: dict[str, Any] = bench.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    return instance
