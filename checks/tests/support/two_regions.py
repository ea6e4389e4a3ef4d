"""A global database of two Regions in one lab, as the tests drive it."""

from __future__ import annotations

from typing import Any

from aurora_lab.emulator.client import client
from support.local_region import LocalRegion, eventually

HOME, AWAY = "us-west-2", "eu-west-1"


class TwoRegions:
    """A cluster `name` with a table in HOME; `follow` makes its secondary in AWAY. Both are members of `name`."""

    def __init__(self, lab: LocalRegion) -> None:
        self.lab = lab
        self.name = lab.cluster(prefix="g")
        self.writer = self.describe(HOME)["Endpoint"]
        lab.ask(self.writer, "CREATE TABLE paid (n int PRIMARY KEY)")
        source = self.describe(HOME)["DBClusterArn"]
        made = self.rds(HOME).create_global_cluster(
            GlobalClusterIdentifier=self.name, SourceDBClusterIdentifier=source
        )
        self.endpoint: str = made["GlobalCluster"]["Endpoint"]

    def rds(self, region: str) -> Any:
        return self.lab.boto("rds", region)

    def follow(self, instance: bool = True) -> None:
        """Make the secondary, with an instance or headless."""
        away = self.rds(AWAY)
        away.create_db_cluster(
            DBClusterIdentifier=self.name, Engine="aurora-postgresql", GlobalClusterIdentifier=self.name
        )
        away.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)
        if instance:
            self.instance()

    def instance(self) -> None:
        name = f"{self.name}-away"
        self.rds(AWAY).create_db_instance(
            DBInstanceIdentifier=name,
            DBClusterIdentifier=self.name,
            Engine="aurora-postgresql",
            DBInstanceClass="db.r6g.large",
        )
        self.rds(AWAY).get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)

    def describe(self, region: str) -> dict[str, Any]:
        found: dict[str, Any] = self.rds(region).describe_db_clusters(DBClusterIdentifier=self.name)[
            "DBClusters"
        ][0]
        return found

    def world(self, region: str = AWAY) -> dict[str, Any]:
        found: dict[str, Any] = self.rds(region).describe_global_clusters(GlobalClusterIdentifier=self.name)
        return dict(found["GlobalClusters"][0])

    def writes_in(self) -> str:
        (primary,) = [item for item in self.world()["GlobalClusterMembers"] if item["IsWriter"]]
        return str(primary["DBClusterArn"].split(":")[3])

    def settled(self) -> bool:
        """Whether nothing is under way, and both Regions have the same."""
        members = self.world()["GlobalClusterMembers"]
        return (
            self.world()["Status"] == "available"
            and {item["SynchronizationStatus"] for item in members} == {"connected"}
            and all(self.describe(region)["Status"] == "available" for region in (HOME, AWAY))
            and all(
                item["DBInstanceStatus"] == "available"
                for region in (HOME, AWAY)
                for item in self.rds(region).describe_db_instances()["DBInstances"]
                if item["DBClusterIdentifier"] == self.name
            )
        )

    def switch_over(self, to: str) -> None:
        self.rds(to).switchover_global_cluster(
            GlobalClusterIdentifier=self.name, TargetDbClusterIdentifier=self.describe(to)["DBClusterArn"]
        )

    def fault(self, kind: str, region: str, action: str) -> None:
        client.call_lab_api(self.lab.home, "fault", {"kind": kind, "name": region, "action": action})

    def paid(self, region: str) -> set[int]:
        """What a reader of a Region shows."""
        return {number for (number,) in self.lab.ask(self.describe(region)["ReaderEndpoint"], "TABLE paid")}

    def arrives(self, region: str, numbers: set[int]) -> None:
        """Wait until a Region shows exactly these."""
        eventually(lambda: self.paid(region) == numbers, f"{region} has {len(numbers)} rows")
