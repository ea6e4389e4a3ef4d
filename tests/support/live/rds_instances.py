"""Creates, queries and waits for RDS instances in a `LocalRegion`."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg

from aurora_lab.emulator.client import client
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, eventually, unique_name


def create_rds_instance(region: LocalRegion, prefix: str = "db", wait: bool = True, **params: Any) -> str:
    """Create an RDS instance, Single-AZ by default, and return its identifier."""
    name = unique_name(prefix)
    region.rds.create_db_instance(
        **{
            "DBInstanceIdentifier": name,
            "Engine": "postgres",
            "DBInstanceClass": "db.r6g.large",
            "AllocatedStorage": 20,
            "MasterUsername": MASTER_USERNAME,
            "MasterUserPassword": PASSWORD,
            **params,
        }
    )
    if wait:
        wait_for_instance(region, name)
    return name


def create_read_replica(region: LocalRegion, source: str) -> str:
    name = unique_name("rr")
    region.rds.create_db_instance_read_replica(DBInstanceIdentifier=name, SourceDBInstanceIdentifier=source)
    wait_for_instance(region, name)
    return name


def describe_rds_instance(region: LocalRegion, name: str) -> dict[str, Any]:
    instance: dict[str, Any] = region.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    return instance


def instance_host(region: LocalRegion, name: str) -> str:
    return str(describe_rds_instance(region, name)["Endpoint"]["Address"])


def wait_for_instance(region: LocalRegion, name: str) -> None:
    """Wait until the instance is available."""
    eventually(
        lambda: describe_rds_instance(region, name)["DBInstanceStatus"] == "available", f"{name} is available"
    )


def instance_lab_status(region: LocalRegion, name: str) -> dict[str, Any]:
    return next(item for item in client.region_status(region.home)["databases"] if item["id"] == name)


def wait_for_sync_standby(region: LocalRegion, name: str) -> None:
    """Wait until commits are replicated synchronously to the standby."""
    eventually(
        lambda: instance_lab_status(region, name)["standby"]["synchronous"],
        f"the standby of {name} is synchronous",
    )


def admin_query(region: LocalRegion, name: str, sql: str, standby: bool = False) -> list[list[Any]]:
    """Run a statement as the administrator. This also works on a standby, which clients can't reach."""
    rows: list[list[Any]] = client.call_lab_api(
        region.home, "sql", {"instance": name, "sql": sql, "standby": standby}
    )["rows"]
    return rows


def read_rows(region: LocalRegion, endpoint: str) -> list[tuple[Any, ...]]:
    """Return the rows of the table `kept`, or an empty list if it doesn't exist yet."""
    try:
        return region.query(endpoint, "SELECT n FROM kept")
    except psycopg.errors.UndefinedTable:
        return []


@contextmanager
def az_outage(region: LocalRegion, zone: str, action: str = "kill") -> Iterator[None]:
    """Take an Availability Zone down for the duration of the block."""
    client.call_lab_api(region.home, "fault", {"kind": "az", "name": zone, "action": action})
    try:
        yield
    finally:
        client.call_lab_api(region.home, "fault", {"kind": "az", "name": zone, "action": "undo"})


def can_write(region: LocalRegion, endpoint: str) -> bool:
    """Try to insert a row through `endpoint`, and return whether that worked."""
    try:
        return region.query(endpoint, "INSERT INTO kept DEFAULT VALUES RETURNING 1", connect_timeout=3) == [
            (1,)
        ]
    except psycopg.Error:
        return False


def count_rows(region: LocalRegion, endpoint: str) -> int:
    ((count,),) = region.query_with_retry(endpoint, "SELECT count(*) FROM kept")
    return int(count)
