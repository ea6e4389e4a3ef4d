"""Clusters of Aurora MySQL in a region on paper."""

from __future__ import annotations

from typing import Any

from support.paper import LOGIN, PaperRegion

MYSQL = {"Engine": "aurora-mysql"}


def create(region: PaperRegion, name: str = "shop", **asked: Any) -> dict[str, Any]:
    made = region.rds("CreateDBCluster", DBClusterIdentifier=name, **{**MYSQL, **LOGIN, **asked})
    found: dict[str, Any] = made["DBCluster"]
    return found


def with_writer(region: PaperRegion, name: str = "shop", **asked: Any) -> dict[str, Any]:
    """A cluster with one instance, NAME-1; both are available."""
    create(region, name, **asked)
    instance = {"DBInstanceIdentifier": f"{name}-1", "DBInstanceClass": "db.r6g.large", **MYSQL}
    region.rds("CreateDBInstance", DBClusterIdentifier=name, **instance)
    region.settled(name)
    return region.described(name)
