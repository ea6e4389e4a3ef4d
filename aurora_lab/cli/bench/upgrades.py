"""Measures how long a major upgrade stops writes: in place, blue/green, and with `pg_upgrade` by hand.

With `--large`, also how long the whole upgrade of many tables takes.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

from aurora_lab.cli.bench.region import Row, seconds_of
from aurora_lab.cli.bench.sql import gap_of, login, pgbench, ways
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.ports import find_free_port
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.emulator.runtime.versions import ensure_binaries
from aurora_lab.testing.cluster import ProgramCluster

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import Bench

TO = "18"
SCALE = 10
"""The scale of pgbench's tables: 150 MB."""
TABLES = 2000
UPGRADE_SECONDS = 300.0
LOOK_SECONDS = 0.2
FLOOR = "pg_upgrade by hand"
_TABLE = """
    CREATE TABLE orders_{number} (id int PRIMARY KEY, note text);
    INSERT INTO orders_{number} SELECT i, md5(i::text) FROM generate_series(1, 10) AS i
"""
_TRUST = "local all all trust\nhost all all samenet trust\n"


def measure(bench: Bench) -> list[Row]:
    """Seconds without a successful write. Each upgrades a new cluster of one instance, with the same data."""
    in_place, blue_green = _in_place(bench), _blue_green(bench)
    cluster = _filled(bench)
    by_hand = _by_hand(bench, cluster)
    cluster.delete()
    less = blue_green < by_hand
    return [
        Row("write gap of a major upgrade, in place", in_place, "s", by_hand, FLOOR),
        Row("the same, blue/green switchover", blue_green, "s", by_hand, FLOOR, "less", less),
        *([_many_tables(bench)] if bench.large else []),
    ]


def _many_tables(bench: Bench) -> Row:
    """From the request until the cluster is available: with the checks, the snapshot and the new backup."""
    cluster = bench.cluster(1)
    cluster.wait()
    with cluster.connect() as connection:
        for number in range(TABLES):
            connection.execute(_TABLE.format(number=number).encode())
    by_hand = _by_hand(bench, cluster)

    def upgrade() -> None:
        _upgrade(bench, cluster)
        wait_or_raise(lambda: _is_upgraded(bench, cluster), "it is upgraded", UPGRADE_SECONDS, LOOK_SECONDS)

    took = seconds_of(upgrade)
    what = f"major upgrade of {TABLES:,} tables, until it is available"
    return Row(what, took, "s", by_hand, FLOOR, "at most 2 x", took <= 2 * by_hand)


def _in_place(bench: Bench) -> float:
    cluster = _filled(bench)
    gap = gap_of(
        cluster.connect,
        lambda: _upgrade(bench, cluster),
        lambda: _is_upgraded(bench, cluster),
        UPGRADE_SECONDS,
    )
    cluster.delete()
    return gap


def _upgrade(bench: Bench, cluster: ProgramCluster) -> None:
    bench.rds.modify_db_cluster(
        DBClusterIdentifier=cluster.name,
        EngineVersion=TO,
        AllowMajorVersionUpgrade=True,
        ApplyImmediately=True,
    )


def _is_upgraded(bench: Bench, cluster: ProgramCluster) -> bool:
    shown = _shown(bench, cluster.name)
    return bool(shown["EngineVersion"].startswith(TO) and shown["Status"] == "available")


def _blue_green(bench: Bench) -> float:
    rds = bench.rds
    for major in ("17", TO):
        group = {"DBClusterParameterGroupName": f"logical-{major}"}
        family = f"aurora-postgresql{major}"
        rds.create_db_cluster_parameter_group(**group, DBParameterGroupFamily=family, Description="bench")
        on = {
            "ParameterName": "rds.logical_replication",
            "ParameterValue": "1",
            "ApplyMethod": "pending-reboot",
        }
        rds.modify_db_cluster_parameter_group(**group, Parameters=[on])
    cluster = _filled(bench)
    name = cluster.name
    rds.modify_db_cluster(DBClusterIdentifier=name, DBClusterParameterGroupName="logical-17")
    rds.reboot_db_instance(DBInstanceIdentifier=f"{name}-1")
    wait_or_raise(
        lambda: _shown_instance(bench, f"{name}-1")["DBInstanceStatus"] == "available", "it has rebooted"
    )
    made = rds.create_blue_green_deployment(
        BlueGreenDeploymentName="bench",
        Source=_shown(bench, name)["DBClusterArn"],
        TargetEngineVersion=TO,
        TargetDBClusterParameterGroupName=f"logical-{TO}",
    )["BlueGreenDeployment"]
    deployment = {"BlueGreenDeploymentIdentifier": made["BlueGreenDeploymentIdentifier"]}

    def status() -> str:
        (found,) = rds.describe_blue_green_deployments(**deployment)["BlueGreenDeployments"]
        return str(found["Status"])

    wait_or_raise(lambda: status() == "AVAILABLE", "the green cluster follows")
    gap = gap_of(
        cluster.connect,
        lambda: rds.switchover_blue_green_deployment(**deployment),
        lambda: status() == "SWITCHOVER_COMPLETED",
        UPGRADE_SECONDS,
    )
    rds.delete_blue_green_deployment(**deployment)
    wait_or_raise(
        lambda: not rds.describe_blue_green_deployments()["BlueGreenDeployments"], "the deployment is gone"
    )
    for each in (cluster, ProgramCluster(bench.home, f"{name}-old1", cluster.login)):
        each.delete()
    return gap


def _by_hand(bench: Bench, cluster: ProgramCluster) -> float:
    """Seconds from the old server's stop until the new one answers, with a copy of the cluster's data."""
    name = cluster.name
    shown, instance = _shown(bench, name), _shown_instance(bench, f"{name}-1")
    bench.rds.stop_db_cluster(DBClusterIdentifier=name)
    wait_or_raise(lambda: _shown(bench, name)["Status"] == "stopped", "the cluster has stopped")
    old, new = (EmbeddedRuntime(ensure_binaries(version)) for version in (shown["EngineVersion"], TO))
    folder = bench.home.data / "by-hand"
    new.make_folder(folder)
    source = bench.home.data / "clusters" / shown["DbClusterResourceId"].lower() / "instances"
    old.copy_tree(source / instance["DbiResourceId"].lower(), folder / "old")
    options = ["--username=rdsadmin", "--auth=trust", "--encoding=UTF8", "--no-locale", "--wal-segsize=1"]
    options += ["--locale-provider=builtin", "--builtin-locale=C.UTF-8", "--no-data-checksums"]
    new.run_tool(folder, "initdb", "-D", str(folder / "new"), *options)
    for data, runtime in ((folder / "old", old), (folder / "new", new)):
        runtime.write(data / "postgresql.conf", "fsync = off\nmax_wal_senders = 10\n")
        runtime.write(data / "pg_hba.conf", _TRUST)
    began = time.perf_counter()
    new.run_tool(
        folder,
        "pg_upgrade",
        f"--old-bindir={new.old_bindir(shown['EngineVersion'])}",
        f"--old-datadir={folder / 'old'}",
        f"--new-datadir={folder / 'new'}",
        "--username=rdsadmin",
        f"--socketdir={folder}",
        seconds=UPGRADE_SECONDS,
    )
    server = new.start(ServerSpec("bench-by-hand", folder, folder / "new", find_free_port()))
    took = time.perf_counter() - began
    server.stop()
    new.remove_tree(folder)
    bench.rds.start_db_cluster(DBClusterIdentifier=name)
    cluster.wait()
    return took


def _filled(bench: Bench) -> ProgramCluster:
    """A cluster with one instance and pgbench's tables."""
    cluster = bench.cluster(1)
    cluster.wait()
    pgbench(login(cluster, ways(cluster)[0]), "-i", "-s", str(SCALE), "-q")
    with cluster.connect() as connection:
        # For `gap_of`. Made later, it would be DDL, which ends a blue/green deployment.
        connection.execute("CREATE TABLE beats (n int)")
    return cluster


def _shown(bench: Bench, name: str) -> dict[str, Any]:
    found: dict[str, Any] = bench.rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]
    return found


def _shown_instance(bench: Bench, name: str) -> dict[str, Any]:
    found: dict[str, Any] = bench.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    return found
