"""A global database that spans two Regions of one `LocalRegion`."""

from typing import Any

from aurora_lab.emulator.client import client
from support.live.region import LocalRegion, eventually

HOME_REGION, OTHER_REGION = "us-west-2", "eu-west-1"


class GlobalDatabase:
    """A global database whose primary cluster is in `HOME_REGION` and has the table `paid`.

    `add_secondary` adds a cluster in `OTHER_REGION`. The global database and both clusters are called `name`.
    """

    def __init__(self, lab: LocalRegion) -> None:
        self.lab = lab
        self.name = lab.create_cluster(prefix="g")
        self.writer = self.describe_cluster(HOME_REGION)["Endpoint"]
        lab.query(self.writer, "CREATE TABLE paid (n int PRIMARY KEY)")
        source = self.describe_cluster(HOME_REGION)["DBClusterArn"]
        response = self.rds(HOME_REGION).create_global_cluster(
            GlobalClusterIdentifier=self.name, SourceDBClusterIdentifier=source
        )
        self.endpoint: str = response["GlobalCluster"]["Endpoint"]

    def rds(self, region: str) -> Any:
        return self.lab.boto_client("rds", region)

    def add_secondary(self, instance: bool = True) -> None:
        """Create the secondary cluster, with an instance or headless."""
        rds = self.rds(OTHER_REGION)
        rds.create_db_cluster(
            DBClusterIdentifier=self.name, Engine="aurora-postgresql", GlobalClusterIdentifier=self.name
        )
        rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)
        if instance:
            self.add_secondary_instance()

    def add_secondary_instance(self) -> None:
        name = f"{self.name}-away"
        self.rds(OTHER_REGION).create_db_instance(
            DBInstanceIdentifier=name,
            DBClusterIdentifier=self.name,
            Engine="aurora-postgresql",
            DBInstanceClass="db.r6g.large",
        )
        self.rds(OTHER_REGION).get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)

    def describe_cluster(self, region: str) -> dict[str, Any]:
        cluster: dict[str, Any] = self.rds(region).describe_db_clusters(DBClusterIdentifier=self.name)[
            "DBClusters"
        ][0]
        return cluster

    def describe_global_cluster(self, region: str = OTHER_REGION) -> dict[str, Any]:
        response: dict[str, Any] = self.rds(region).describe_global_clusters(
            GlobalClusterIdentifier=self.name
        )
        return dict(response["GlobalClusters"][0])

    def primary_region(self) -> str:
        (primary,) = [
            item for item in self.describe_global_cluster()["GlobalClusterMembers"] if item["IsWriter"]
        ]
        return str(primary["DBClusterArn"].split(":")[3])

    def is_in_sync(self) -> bool:
        """Return whether everything is available and both Regions are synchronized."""
        members = self.describe_global_cluster()["GlobalClusterMembers"]
        return (
            self.describe_global_cluster()["Status"] == "available"
            and {item["SynchronizationStatus"] for item in members} == {"connected"}
            and all(
                self.describe_cluster(region)["Status"] == "available"
                for region in (HOME_REGION, OTHER_REGION)
            )
            and all(
                item["DBInstanceStatus"] == "available"
                for region in (HOME_REGION, OTHER_REGION)
                for item in self.rds(region).describe_db_instances()["DBInstances"]
                if item["DBClusterIdentifier"] == self.name
            )
        )

    def switch_over(self, to: str) -> None:
        self.rds(to).switchover_global_cluster(
            GlobalClusterIdentifier=self.name,
            TargetDbClusterIdentifier=self.describe_cluster(to)["DBClusterArn"],
        )

    def inject_fault(self, kind: str, region: str, action: str) -> None:
        client.call_lab_api(self.lab.home, "fault", {"kind": kind, "name": region, "action": action})

    def read_rows(self, region: str) -> set[int]:
        """Return the rows that a Region's reader endpoint shows."""
        return {
            number
            for (number,) in self.lab.query(self.describe_cluster(region)["ReaderEndpoint"], "TABLE paid")
        }

    def wait_for_rows(self, region: str, numbers: set[int]) -> None:
        """Wait until a Region shows exactly these rows."""
        eventually(lambda: self.read_rows(region) == numbers, f"{region} has {len(numbers)} rows")
