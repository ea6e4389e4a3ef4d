"""CloudWatch metrics of real servers: CPU, connections, replica lag and billed I/O."""

from datetime import UTC, datetime, timedelta

import pytest

from aurora_lab.emulator.client import client
from support.live.region import LocalRegion, eventually

BURN_CPU_SQL = """
    DO $$ DECLARE began timestamptz := clock_timestamp(); n bigint := 0;
    BEGIN WHILE clock_timestamp() < began + interval '0.4 s' LOOP n := n + 1; END LOOP; END $$
"""


def metric_values(region: LocalRegion, metric: str, statistic: str, **dimensions: str) -> list[float]:
    """Return a metric's values for the last five minutes, one for each real second."""
    now = datetime.now(UTC)
    datapoints = region.boto_client("cloudwatch").get_metric_statistics(
        Namespace="AWS/RDS",
        MetricName=metric,
        Dimensions=[{"Name": name, "Value": value} for name, value in dimensions.items()],
        StartTime=now - timedelta(minutes=5),
        EndTime=now + timedelta(minutes=1),
        Period=1,
        Statistics=[statistic],
    )["Datapoints"]
    return [float(point[statistic]) for point in sorted(datapoints, key=lambda point: point["Timestamp"])]


@pytest.mark.extended
def test_cpu_connections_and_replica_lag_are_published_per_instance(fast_clock_region: LocalRegion) -> None:
    region = fast_clock_region
    name = region.create_cluster(instances=2)
    writer, reader = f"{name}-1", f"{name}-2"
    endpoint = region.describe_cluster(name)["Endpoint"]

    def max_cpu(**dimensions: str) -> float:
        return max(metric_values(region, "CPUUtilization", "Maximum", **dimensions), default=0.0)

    def connections(**dimensions: str) -> list[float]:
        return metric_values(region, "DatabaseConnections", "Maximum", **dimensions)

    with region.connect(endpoint) as held, region.connect(endpoint):

        def burn() -> float:
            held.execute(BURN_CPU_SQL)
            return max_cpu(DBInstanceIdentifier=writer)

        eventually(lambda: burn() > 5, "the writer's CPUUtilization exceeds 5%")
        assert max_cpu(DBClusterIdentifier=name, Role="WRITER") > 5
        eventually(
            lambda: connections(DBInstanceIdentifier=writer)[-1:] == [2.0],
            "the writer reports two connections",
        )
        assert max(connections(DBClusterIdentifier=name, Role="READER")) == 0
    eventually(
        lambda: connections(DBInstanceIdentifier=writer)[-1:] == [0.0], "the writer reports no connections"
    )
    assert metric_values(region, "AuroraReplicaLag", "Maximum", DBInstanceIdentifier=reader)
    assert not metric_values(region, "AuroraReplicaLag", "Maximum", DBInstanceIdentifier=writer)


@pytest.mark.slow
def test_billed_io_counts_commits_wal_and_cache_misses_and_survives_restart(
    fast_clock_region: LocalRegion,
) -> None:
    """Reads are pages that were not cached, and writes are WAL in units of 4 KB (FACTS 8.30, 8.31, 8.33)."""
    region = fast_clock_region
    name = region.create_cluster(instances=1)
    endpoint = region.describe_cluster(name)["Endpoint"]

    def billed_ios(kind: str) -> int:
        (cluster,) = [item for item in client.region_status(region.home)["clusters"] if item["id"] == name]
        return int((cluster["volume"] or {}).get(f"billed_{kind}", 0))

    eventually(
        lambda: metric_values(region, "VolumeWriteIOPs", "Sum", DBClusterIdentifier=name),
        "VolumeWriteIOPs has a data point",
    )
    writes = billed_ios("writes")
    region.query(endpoint, "CREATE TABLE big (i int, filling text)")
    with region.connect(endpoint) as connection:
        for number in range(200):
            connection.execute("INSERT INTO big VALUES (%s, '')", (number,))
    eventually(lambda: billed_ios("writes") >= writes + 200, "each small commit is billed as one write")

    writes = billed_ios("writes")
    wal = "SELECT wal_bytes FROM pg_stat_wal"
    (before,) = region.query(endpoint, wal)[0]
    region.query(endpoint, "INSERT INTO big SELECT i, repeat('x', 500) FROM generate_series(1, 40000) AS i")
    (after,) = eventually(
        lambda: [row for row in region.query(endpoint, wal) if row[0] > before + 15_000_000],
        "the WAL has grown",
    )[0]
    eventually(
        lambda: billed_ios("writes") >= writes + (after - before) // 4096, "WAL is counted in units of 4 KB"
    )

    reads = billed_ios("reads")
    pages = 40000 // 15
    region.query(endpoint, "SELECT sum(length(filling)) FROM big")
    eventually(
        lambda: billed_ios("reads") > reads + pages * 0.4, "pages that were not cached are billed as reads"
    )
    total = billed_ios("writes")
    eventually(
        lambda: sum(metric_values(region, "VolumeWriteIOPs", "Sum", DBClusterIdentifier=name)) >= total * 0.9,
        "VolumeWriteIOPs sums to at least 90% of the billed writes",
    )

    client.stop_region(region.home)
    region.start()
    assert billed_ios("writes") >= total, "the count must survive a restart"
