"""RDS DB instances of the tests' own, beside the clusters of `local_region`."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg

from aurora_lab.emulator.client import client
from support.local_region import MASTER, PASSWORD, LocalRegion, eventually, unique


def make(region: LocalRegion, prefix: str = "db", wait: bool = True, **asked: Any) -> str:
    """Make an instance, by default Single-AZ."""
    name = unique(prefix)
    region.rds.create_db_instance(
        **{
            "DBInstanceIdentifier": name,
            "Engine": "postgres",
            "DBInstanceClass": "db.r6g.large",
            "AllocatedStorage": 20,
            "MasterUsername": MASTER,
            "MasterUserPassword": PASSWORD,
            **asked,
        }
    )
    if wait:
        available(region, name)
    return name


def replicate(region: LocalRegion, source: str) -> str:
    name = unique("rr")
    region.rds.create_db_instance_read_replica(DBInstanceIdentifier=name, SourceDBInstanceIdentifier=source)
    available(region, name)
    return name


def shown(region: LocalRegion, name: str) -> dict[str, Any]:
    found: dict[str, Any] = region.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    return found


def host(region: LocalRegion, name: str) -> str:
    return str(shown(region, name)["Endpoint"]["Address"])


def available(region: LocalRegion, name: str) -> None:
    eventually(lambda: shown(region, name)["DBInstanceStatus"] == "available", f"{name} is available")


def status(region: LocalRegion, name: str) -> dict[str, Any]:
    return next(item for item in client.region_status(region.home)["databases"] if item["id"] == name)


def synchronous(region: LocalRegion, name: str) -> None:
    """Until commits wait for the standby."""
    eventually(
        lambda: status(region, name)["standby"]["synchronous"], f"the standby of {name} is synchronous"
    )


def seen_from_inside(region: LocalRegion, name: str, sql: str, standby: bool = False) -> list[list[Any]]:
    """What a statement answers to the administrator, on a server that a client may not reach."""
    rows: list[list[Any]] = client.call_lab_api(
        region.home, "sql", {"instance": name, "sql": sql, "standby": standby}
    )["rows"]
    return rows


def reads(region: LocalRegion, address: str) -> list[tuple[Any, ...]]:
    """What the table has; nothing where it is not there yet."""
    try:
        return region.ask(address, "SELECT n FROM kept")
    except psycopg.errors.UndefinedTable:
        return []


@contextmanager
def out(region: LocalRegion, zone: str, action: str = "kill") -> Iterator[None]:
    """While an AZ is out."""
    client.call_lab_api(region.home, "fault", {"kind": "az", "name": zone, "action": action})
    try:
        yield
    finally:
        client.call_lab_api(region.home, "fault", {"kind": "az", "name": zone, "action": "undo"})


def writes(region: LocalRegion, address: str) -> bool:
    """Whether a row can be written through a name now."""
    try:
        return region.ask(address, "INSERT INTO kept DEFAULT VALUES RETURNING 1", connect_timeout=3) == [(1,)]
    except psycopg.Error:
        return False


def rows(region: LocalRegion, address: str) -> int:
    ((count,),) = region.eventually_ask(address, "SELECT count(*) FROM kept")
    return int(count)
