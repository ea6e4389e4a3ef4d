"""Creates Aurora MySQL clusters in a `FakeRegion`."""

from __future__ import annotations

from typing import Any

from support.fakes.region import MASTER_LOGIN, FakeRegion

MYSQL = {"Engine": "aurora-mysql"}


def create_mysql_cluster(region: FakeRegion, name: str = "shop", **params: Any) -> dict[str, Any]:
    response = region.rds("CreateDBCluster", DBClusterIdentifier=name, **{**MYSQL, **MASTER_LOGIN, **params})
    cluster: dict[str, Any] = response["DBCluster"]
    return cluster


def create_mysql_with_writer(region: FakeRegion, name: str = "shop", **params: Any) -> dict[str, Any]:
    """Create a cluster with the instance NAME-1, and wait until both are available."""
    create_mysql_cluster(region, name, **params)
    instance = {"DBInstanceIdentifier": f"{name}-1", "DBInstanceClass": "db.r6g.large", **MYSQL}
    region.rds("CreateDBInstance", DBClusterIdentifier=name, **instance)
    region.wait_for_status(name)
    return region.describe_cluster(name)
