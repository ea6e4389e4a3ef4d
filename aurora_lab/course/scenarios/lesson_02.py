"""Lesson 02's scenario: one shop that runs on an RDS instance and on an Aurora cluster."""

from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.helpers import (
    QUERY_RETRY_SECONDS,
    ZONES,
    delete_instance,
    describe_instance,
    wait_until_available,
)
from aurora_lab.course.scenarios.waiting import query_with_retry

PRIMARY = "rds-shop"
REPLICA = "rds-copy"
REPLICA_ZONE = "us-west-2c"


class TwoShopsScenario(Scenario):
    """The Aurora cluster, together with the RDS instance `rds-shop` and its read replica `rds-copy`."""

    def set_up(self) -> str:
        """Prepare both shops for an outage of their writers' AZ, and return that AZ.

        End all outages, move Aurora's writer to the AZ of the RDS primary, delete the orders above 300, and recreate
        the read replica if it has been promoted.
        """
        for zone in ZONES:
            self.cluster.inject_fault("az", zone, "undo")
        instances = self.cluster.instances()
        for name in (PRIMARY, *instances):
            # After an outage, the status alone doesn't show that a server is back.
            self._query(name, "select 1")
            wait_until_available(self.cluster.rds, name)
        zone = str(describe_instance(self.cluster.rds, PRIMARY)["AvailabilityZone"])
        neighbors = [name for name, instance in instances.items() if instance["AvailabilityZone"] == zone]
        if not neighbors:
            raise LookupError(f"{self.cluster.name} has no instance in {zone}. Add one, and run this again.")
        self.cluster.fail_over(neighbors[0])
        for name in (PRIMARY, neighbors[0]):
            self._query(name, "delete from orders where id > 300")
        if "ReadReplicaSourceDBInstanceIdentifier" not in describe_instance(self.cluster.rds, REPLICA):
            self._recreate_replica()
        wait_until_available(self.cluster.rds, REPLICA)
        print_line(f"Both writers are in {zone}.")
        return zone

    def delete_spare_reader(self) -> None:
        """Leave Aurora only the reader in the read replica's AZ, so that both shops have to promote a server there."""
        readers = self.cluster.readers()
        spare = [name for name, reader in readers.items() if reader["AvailabilityZone"] != REPLICA_ZONE]
        self.cluster.delete_instances(*spare)

    def _recreate_replica(self) -> None:
        rds = self.cluster.rds
        wait_until_available(rds, REPLICA)
        delete_instance(rds, REPLICA, SkipFinalSnapshot=True)
        rds.create_db_instance_read_replica(
            DBInstanceIdentifier=REPLICA, SourceDBInstanceIdentifier=PRIMARY, AvailabilityZone=REPLICA_ZONE
        )

    def _query(self, instance: str, sql: str) -> None:
        host = describe_instance(self.cluster.rds, instance)["Endpoint"]["Address"]
        query_with_retry(lambda: {"host": host}, sql, (), QUERY_RETRY_SECONDS)
