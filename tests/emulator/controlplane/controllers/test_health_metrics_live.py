"""Compares metrics with what a client measures, or with the work that it has done, on each engine."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, datetime, timedelta

import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.engines.mysql import max_volume_bytes
from aurora_lab.testing.cluster import Login, MySqlCluster
from support.live.global_database import HOME_REGION, OTHER_REGION, GlobalDatabase
from support.live.proxies import temporary_proxy
from support.live.rds_instances import admin_query, create_rds_instance, create_read_replica, instance_host
from support.live.region import MASTER_USERNAME, PASSWORD, eventually, start_local_region, unique_name

pytestmark = pytest.mark.slow
MB = 1_000_000
LOAD_SQL = "CREATE TABLE big AS SELECT n, repeat('x', 400) AS pad FROM generate_series(1, 60000) n"
"""About 26 MB."""


class Metrics:
    def __init__(self, region, aws_region="", **dimensions):
        self.cloudwatch = region.boto_client("cloudwatch", aws_region)
        self.dimensions = [{"Name": name, "Value": value} for name, value in dimensions.items()]

    def wait(self, name, unit, condition=lambda _value: True, work=lambda: None):
        """Repeat `work` until a new data point meets the condition, and return its value."""
        since = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=1)

        def find():
            work()
            points = self.cloudwatch.get_metric_statistics(
                Namespace="AWS/RDS",
                MetricName=name,
                Dimensions=self.dimensions,
                StartTime=since,
                EndTime=since + timedelta(minutes=5),
                Period=1,
                Statistics=["Average"],
                Unit=unit,
            )["Datapoints"]
            return [point["Average"] for point in points if condition(point["Average"])]

        return eventually(find, f"{name} has the expected value")[0]


def test_aurora_postgresql_memory_cache_load_and_uptime(fast_clock_region):
    region = fast_clock_region
    name = region.create_cluster()
    instance = {"DBInstanceIdentifier": f"{name}-1"}
    region.rds.modify_db_instance(**instance, EnablePerformanceInsights=True)
    metrics = Metrics(region, **instance)
    memory, storage = metrics.wait("FreeableMemory", "Bytes"), metrics.wait("FreeLocalStorage", "Bytes")
    metrics.wait("EngineUptime", "Seconds", lambda seconds: seconds > 4)
    assert not metrics.cloudwatch.list_metrics(MetricName="DBLoad", Dimensions=metrics.dimensions)["Metrics"]
    with region.connect(region.describe_cluster(name)["Endpoint"]) as session:
        session.execute("SET temp_buffers = '200MB'")
        session.execute(
            "CREATE TEMP TABLE cached AS SELECT repeat('x', 1000) FROM generate_series(1, 100000)"
        )
        metrics.wait("FreeableMemory", "Bytes", lambda free: free < memory - 80 * MB)
        session.execute(
            "SET work_mem = '64kB'; DECLARE spilled CURSOR WITH HOLD FOR SELECT * FROM cached LIMIT 20000"
        )
        metrics.wait("FreeLocalStorage", "Bytes", lambda free: storage - 30 * MB < free < storage - 15 * MB)
        session.execute(LOAD_SQL)
        metrics.wait(
            "BufferCacheHitRatio",
            "Percent",
            lambda ratio: ratio < 90,
            lambda: session.execute("SELECT count(*) FROM big"),
        )
        metrics.wait("DBLoad", "None", lambda load: load == 1, lambda: session.execute("SELECT pg_sleep(1)"))
    writer = Metrics(region, DBClusterIdentifier=name, Role="WRITER")
    uptime = writer.wait("EngineUptime", "Seconds", lambda seconds: seconds > 8)
    region.rds.reboot_db_instance(**instance)
    writer.wait("EngineUptime", "Seconds", lambda seconds: seconds < uptime)


def test_aurora_postgresql_slot_and_transaction_ids(fast_clock_region):
    region = fast_clock_region
    group = region.create_parameter_group(rds__logical_replication="1")
    name = region.create_cluster(DBClusterParameterGroupName=group)
    metrics, host = (
        Metrics(region, DBInstanceIdentifier=f"{name}-1"),
        region.describe_cluster(name)["Endpoint"],
    )
    assert metrics.wait("OldestReplicationSlotLag", "Bytes") == -1
    wal, age = (
        metrics.wait("TransactionLogsDiskUsage", "Bytes"),
        metrics.wait("MaximumUsedTransactionIDs", "Count"),
    )
    region.query(host, "SELECT pg_create_logical_replication_slot('abandoned', 'pgoutput')")
    region.query(host, LOAD_SQL)
    region.query(
        host, "DO $$ BEGIN FOR n IN 1..5000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$"
    )
    metrics.wait("OldestReplicationSlotLag", "Bytes", lambda lag: 20 * MB < lag < 60 * MB)
    metrics.wait("TransactionLogsDiskUsage", "Bytes", lambda size: size > wal + 15 * MB)
    metrics.wait("MaximumUsedTransactionIDs", "Count", lambda ids: age + 5000 <= ids < age + 6000)
    region.query(host, "SELECT pg_drop_replication_slot('abandoned')")
    metrics.wait("OldestReplicationSlotLag", "Bytes", lambda lag: lag == -1)


def test_rds_storage_and_replica_lag(fast_clock_region):
    region = fast_clock_region
    source = create_rds_instance(region)
    replica, metrics = create_read_replica(region, source), Metrics(region, DBInstanceIdentifier=source)
    free = metrics.wait("FreeStorageSpace", "Bytes")
    assert 19 << 30 < free < 20 << 30
    admin_query(region, replica, "SELECT pg_wal_replay_pause()")
    region.query(instance_host(region, source), LOAD_SQL)
    metrics.wait("FreeStorageSpace", "Bytes", lambda left: left < free - 25 * MB)
    lag = Metrics(region, DBInstanceIdentifier=replica)
    lag.wait("ReplicaLag", "Seconds", lambda seconds: seconds >= 2)
    admin_query(region, replica, "SELECT pg_wal_replay_resume()")
    lag.wait("ReplicaLag", "Seconds", lambda seconds: seconds == 0)


def test_aurora_mysql_history_locks_and_volume(fast_clock_region):
    cluster = MySqlCluster(fast_clock_region.home, unique_name("m"), Login(MASTER_USERNAME, PASSWORD, "shop"))
    cluster.create(1, DatabaseName="shop")
    cluster.wait_until_healthy()
    version = fast_clock_region.describe_cluster(cluster.name)["EngineVersion"]
    metrics = Metrics(fast_clock_region, DBInstanceIdentifier=f"{cluster.name}-1")
    volume = Metrics(fast_clock_region, DBClusterIdentifier=cluster.name)
    left = volume.wait("AuroraVolumeBytesLeftTotal", "Bytes")
    used = volume.wait("VolumeBytesUsed", "Bytes")
    assert left + used == pytest.approx(max_volume_bytes(version), abs=50 * MB)
    with (
        closing(cluster.connect()) as first,
        closing(cluster.connect()) as second,
        ThreadPoolExecutor() as pool,
    ):
        second.query("CREATE TABLE stock (id int PRIMARY KEY, n int, pad longtext)")
        second.query("INSERT INTO stock VALUES (1, 0, ''), (2, 0, repeat('x', 8000000))")
        volume.wait("AuroraVolumeBytesLeftTotal", "Bytes", lambda now: now < left - 7 * MB)
        first.query("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        for _ in range(300):
            second.query("UPDATE stock SET n = n + 1 WHERE id = 1")
        metrics.wait("RollbackSegmentHistoryListLength", "Count", lambda length: length >= 300)
        assert metrics.wait("BlockedTransactions", "Count/Second") == 0
        first.query("UPDATE stock SET n = 0 WHERE id = 1")
        blocked = pool.submit(second.query, "UPDATE stock SET n = 1 WHERE id = 1")
        metrics.wait("BlockedTransactions", "Count/Second", lambda count: count == 1)
        first.commit()
        assert blocked.result() == 1


def assert_uptime_is_since(metrics, earliest, latest):
    """The server has started between these two times."""
    asked_at = time.time()
    uptime = metrics.wait("EngineUptime", "Seconds")
    assert asked_at - latest - 2 <= uptime <= time.time() - earliest + 2


def test_aurora_mysql_uptime_connections_load_memory_io_and_lag(fast_clock_region):
    region = fast_clock_region
    cluster = MySqlCluster(region.home, unique_name("m"), Login(MASTER_USERNAME, PASSWORD, "shop"))
    cluster.create(2, DatabaseName="shop")
    cluster.wait_until_healthy()
    writer = {"DBInstanceIdentifier": f"{cluster.name}-1"}
    region.rds.modify_db_instance(**writer, EnablePerformanceInsights=True)
    metrics = Metrics(region, **writer)
    metrics.wait("EngineUptime", "Seconds", lambda seconds: seconds > 8)
    rebooted_at = time.time()
    region.rds.reboot_db_instance(**writer)
    cluster.wait_until_healthy()
    assert_uptime_is_since(metrics, rebooted_at, time.time())
    volume = Metrics(region, DbClusterIdentifier=cluster.name, EngineName="aurora-mysql")
    memory = metrics.wait("FreeableMemory", "Bytes")
    with closing(cluster.connect()) as session, closing(cluster.connect()):
        metrics.wait("DatabaseConnections", "Count", lambda count: count == 2)
        metrics.wait("DBLoad", "None", lambda load: load == 1, lambda: session.query("SELECT sleep(1)"))
        burn = "SELECT benchmark(2000000, md5('x'))"
        metrics.wait("CPUUtilization", "Percent", lambda percent: percent > 5, lambda: session.query(burn))
        session.query("SET @a = repeat('x', 30000000), @b = repeat('y', 30000000)")
        metrics.wait("FreeableMemory", "Bytes", lambda free: free < memory - 40 * MB)
        session.query("CREATE TABLE stock (id int AUTO_INCREMENT PRIMARY KEY, pad longtext)")

        def write():
            session.query("INSERT INTO stock (pad) VALUES (repeat('x', 4096000))")

        volume.wait("VolumeWriteIOPs", "Count", lambda writes: writes >= 1000, write)
        for _ in range(15):
            write()

        def read():
            session.query("SELECT sum(crc32(pad)) FROM stock")

        metrics.wait("BufferCacheHitRatio", "Percent", lambda ratio: ratio < 90, read)
        volume.wait("VolumeReadIOPs", "Count", lambda reads: reads >= 1000, read)
        lag = Metrics(region, DBClusterIdentifier=cluster.name, Role="READER")
        lag.wait("AuroraReplicaLag", "Milliseconds", lambda milliseconds: milliseconds == 0)
        with closing(cluster.connect(region.describe_cluster(cluster.name)["ReaderEndpoint"])) as report:
            report.query("LOCK TABLES stock READ")
            written_at = time.time()
            session.query("INSERT INTO stock (pad) VALUES ('')")
            milliseconds = lag.wait(
                "AuroraReplicaLag", "Milliseconds", lambda milliseconds: milliseconds > 2000
            )
            assert milliseconds <= 1000 * (time.time() - written_at)


@pytest.mark.parametrize("delay_ms", [20, 500])
def test_aurora_replica_lag_is_what_a_reader_sees(fast_clock_region, delay_ms):
    region = fast_clock_region
    name = region.create_cluster(2)
    cluster = region.describe_cluster(name)
    client.call_lab_api(region.home, "replica-lag", {"milliseconds": delay_ms})
    seen = []
    try:
        with (
            region.connect(cluster["Endpoint"]) as writer,
            region.connect(cluster["ReaderEndpoint"]) as reader,
        ):

            def measure():
                written_at = time.monotonic()
                writer.execute(f"CREATE TABLE t{len(seen)} ()")
                while reader.execute(f"SELECT to_regclass('t{len(seen)}')").fetchone() == (None,):
                    pass
                seen.append(1000 * (time.monotonic() - written_at))

            metrics = Metrics(region, DBClusterIdentifier=name)
            lag = metrics.wait("AuroraReplicaLag", "Milliseconds", lambda lag: lag >= delay_ms, measure)
        assert delay_ms - 2 <= seen[-1]
        assert lag <= max(seen) + 2
        (status,) = [item for item in client.region_status(region.home)["clusters"] if item["id"] == name]
        assert max(item["lag_ms"] or 0 for item in status["instances"]) >= delay_ms
    finally:
        client.call_lab_api(region.home, "replica-lag", {"milliseconds": 20})


def test_aurora_postgresql_uptime_and_ages_equal_those_in_sql(fast_clock_region):
    name = fast_clock_region.create_cluster()
    host = fast_clock_region.describe_cluster(name)["Endpoint"]
    sql = "SELECT extract(epoch FROM pg_postmaster_start_time())::float8, max(age(datfrozenxid)) FROM pg_database"
    ((started_at, age),) = fast_clock_region.query(host, sql)
    metrics = Metrics(fast_clock_region, DBClusterIdentifier=name)
    assert_uptime_is_since(metrics, started_at, started_at)
    reported = metrics.wait("MaximumUsedTransactionIDs", "Count")
    assert age <= reported <= fast_clock_region.query(host, sql)[0][1]


def test_rds_connections_cpu_memory_load_and_slots(fast_clock_region):
    region = fast_clock_region
    name = create_rds_instance(region, EnablePerformanceInsights=True)
    metrics = Metrics(region, DBInstanceIdentifier=name)
    memory = metrics.wait("FreeableMemory", "Bytes")
    assert metrics.wait("OldestReplicationSlotLag", "Bytes") == -1
    with region.connect(instance_host(region, name)) as session:
        metrics.wait("DatabaseConnections", "Count", lambda count: count == 1)
        metrics.wait("DBLoad", "None", lambda load: load == 1, lambda: session.execute("SELECT pg_sleep(1)"))
        burn = "SELECT count(*) FROM (SELECT generate_series(1, 5000000)) AS numbers"
        metrics.wait("CPUUtilization", "Percent", lambda percent: percent > 5, lambda: session.execute(burn))
        session.execute("SET temp_buffers = '200MB'")
        session.execute(
            "CREATE TEMP TABLE cached AS SELECT repeat('x', 1000) FROM generate_series(1, 100000)"
        )
        metrics.wait("FreeableMemory", "Bytes", lambda free: free < memory - 80 * MB)
        for metric, unit, sql in (
            ("TransactionLogsDiskUsage", "Bytes", "SELECT sum(size) FROM pg_ls_waldir()"),
            ("MaximumUsedTransactionIDs", "Count", "SELECT max(age(datfrozenxid)) FROM pg_database"),
        ):
            metrics.wait(metric, unit, lambda value, sql=sql: (value,) == session.execute(sql).fetchone())


def test_proxy_metrics_count_its_clients_connections_and_queries(fast_clock_region):
    region = fast_clock_region
    name = region.create_cluster()
    with (
        temporary_proxy(region, DBClusterIdentifiers=[name]) as host,
        region.connect(host) as pinned,
        region.connect(host) as busy,
        region.connect(host),
    ):
        metrics = Metrics(region, ProxyName=host.partition(".")[0])
        pinned.execute("SET work_mem = '8MB'")
        busy.execute("BEGIN")
        sql = "SELECT count(*), current_setting('max_connections')::int FROM pg_stat_activity WHERE usename = user"
        connections, limit = busy.execute(sql).fetchone()
        for metric, expected in (
            ("ClientConnections", 3),
            ("DatabaseConnections", connections),
            ("DatabaseConnectionsCurrentlyBorrowed", 2),
            ("DatabaseConnectionsCurrentlySessionPinned", 1),
            ("MaxDatabaseConnectionsAllowed", pytest.approx(limit, rel=0.05)),
        ):
            assert metrics.wait(metric, "Count") == expected, metric
        now = datetime.now(UTC)
        times = {"StartTime": now - timedelta(hours=1), "EndTime": now + timedelta(hours=1), "Period": 7200}
        request = {"Namespace": "AWS/RDS", "Dimensions": metrics.dimensions, **times}
        read = metrics.cloudwatch.get_metric_statistics
        assert read(**request, MetricName="QueryRequests", Statistics=["Sum"])["Datapoints"][0]["Sum"] == 3
        (borrows,) = read(
            **request, MetricName="DatabaseConnectionsBorrowLatency", Statistics=["SampleCount"]
        )["Datapoints"]
        assert borrows["SampleCount"] >= 2


def test_global_lags_are_what_the_secondary_sees():
    with start_local_region(scale=60.0) as region:
        world = GlobalDatabase(region)
        world.add_secondary()
        client.call_lab_api(region.home, "global-lag", {"milliseconds": 3000})
        metrics = Metrics(region, OTHER_REGION, DBClusterIdentifier=world.name, SourceRegion=HOME_REGION)
        written_at = time.monotonic()
        region.query(world.writer, "INSERT INTO paid VALUES (0)")
        world.wait_for_rows(OTHER_REGION, {0})
        seen_ms = 1000 * (time.monotonic() - written_at)

        def write():
            region.query(world.writer, "UPDATE paid SET n = 0")

        for metric in ("AuroraGlobalDBReplicationLag", "AuroraGlobalDBRPOLag"):
            assert metrics.wait(metric, "Milliseconds", lambda lag: lag > 1500, write) < seen_ms + 2000
