"""The tree of global databases, clusters and instances in a Region, as the API describes it."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Literal

from aurora_lab.common.wording import pluralize
from aurora_lab.console.aws import Aws
from aurora_lab.console.errors import ConsoleError, NotFoundError
from aurora_lab.console.steps import Document

Kind = Literal["global", "cluster", "instance"]
KINDS: tuple[Kind, ...] = ("global", "cluster", "instance")
KIND_NAMES = {"global": "global database", "cluster": "DB cluster", "instance": "DB instance"}

AURORA_POSTGRESQL = "aurora-postgresql"
AURORA_MYSQL = "aurora-mysql"
POSTGRESQL = "postgres"
ENGINE_NAMES = {
    AURORA_POSTGRESQL: "Aurora PostgreSQL",
    AURORA_MYSQL: "Aurora MySQL",
    POSTGRESQL: "PostgreSQL",
}
SERVERLESS_CLASS = "db.serverless"


class Role(StrEnum):
    """A database's place in its tree. The values are the labels in the Role column."""

    GLOBAL = "Global database"
    PRIMARY_CLUSTER = "Primary cluster"
    SECONDARY_CLUSTER = "Secondary cluster"
    REGIONAL_CLUSTER = "Regional cluster"
    REPLICA_CLUSTER = "Replica cluster"
    WRITER = "Writer instance"
    READER = "Reader instance"
    PRIMARY = "Primary"
    REPLICA = "Replica"
    INSTANCE = "Instance"


@dataclass(slots=True, eq=False)
class Database:
    """A row on the Databases page."""

    kind: Kind
    region: str
    identifier: str
    arn: str
    status: str
    role: Role
    document: Document
    parent: Database | None = None
    children: list[Database] = field(default_factory=list)

    def __str__(self) -> str:
        return self.key

    @property
    def key(self) -> str:
        """Identifies the row. Clusters of a global database may have the same name in different Regions."""
        return f"{self.kind}:{self.identifier}:{self.region}"

    @property
    def engine(self) -> str:
        return str(self.document["Engine"])

    @property
    def is_available(self) -> bool:
        return self.status == "available"

    @property
    def cluster(self) -> Database | None:
        """The cluster itself, or the one that an Aurora instance belongs to."""
        if self.kind == "cluster":
            return self
        return self.parent if self.parent is not None and self.parent.kind == "cluster" else None

    @property
    def is_rds_instance(self) -> bool:
        return self.kind == "instance" and "DBClusterIdentifier" not in self.document

    @property
    def is_writer(self) -> bool:
        return self.role is Role.WRITER

    @property
    def owner_document(self) -> Document:
        """The document with the instance's cluster-level settings."""
        return (self.cluster or self).document

    @property
    def port(self) -> int | None:
        """None for an instance that has no endpoint yet."""
        port: int | None = self.document.get("Port") or self.document.get("Endpoint", {}).get("Port")
        return port

    @property
    def has_gateway(self) -> bool:
        """Whether the database is reached through an internet access gateway, as with express configuration."""
        return bool(self.owner_document.get("InternetAccessGatewayEnabled"))

    @property
    def pending(self) -> Document:
        """The changes that wait for the maintenance window. A password is pending only while it is being set."""
        values = self.document.get("PendingModifiedValues", {})
        return {name: value for name, value in values.items() if name != "MasterUserPassword"}

    @property
    def parameter_statuses(self) -> dict[tuple[str, str], str]:
        """The apply status of an instance's parameter groups, by their kind and name."""
        statuses = {}
        for group in self.document.get("DBParameterGroups", ()):
            statuses["instance", group["DBParameterGroupName"]] = group["ParameterApplyStatus"]
        owner = self.owner_document
        for member in owner.get("DBClusterMembers", ()):
            if member["DBInstanceIdentifier"] == self.document.get("DBInstanceIdentifier"):
                statuses["cluster", owner["DBClusterParameterGroup"]] = member[
                    "DBClusterParameterGroupStatus"
                ]
        return statuses

    @property
    def root(self) -> Database:
        return self if self.parent is None else self.parent.root

    @property
    def depth(self) -> int:
        return 0 if self.parent is None else self.parent.depth + 1

    @property
    def location(self) -> str:
        if self.kind == "global":
            return pluralize(len(self.children), "Region")
        return str(self.document.get("AvailabilityZone") or self.region)

    @property
    def size(self) -> str:
        if self.kind != "instance":
            return pluralize(len(self.children), "cluster" if self.kind == "global" else "instance")
        capacity = self.owner_document.get("ServerlessV2ScalingConfiguration")
        if self.document["DBInstanceClass"] == SERVERLESS_CLASS and capacity:
            return f"Serverless v2 ({capacity['MinCapacity']:g}–{capacity['MaxCapacity']:g} ACUs)"
        return str(self.document["DBInstanceClass"])

    def adopt(self, child: Database) -> None:
        child.parent = self
        self.children.append(child)


def walk(roots: Iterable[Database]) -> Iterator[Database]:
    """Yield the rows in the order in which the page shows them."""
    for database in roots:
        yield database
        yield from walk(database.children)


def load_databases(aws: Aws) -> list[Database]:
    """Return the roots of the Region's tree. A global database includes its clusters in other Regions."""
    global_documents = aws.read_all("rds", "describe_global_clusters")
    regional = {aws.region: _load_region(aws)}
    roots = []
    for document in global_documents:
        members = sorted(document["GlobalClusterMembers"], key=lambda member: not member["IsWriter"])
        if members and all(arn_region(member["DBClusterArn"]) != aws.region for member in members):
            continue
        identifier = document["GlobalClusterIdentifier"]
        arn = document["GlobalClusterArn"]
        root = Database("global", aws.region, identifier, arn, document["Status"], Role.GLOBAL, document)
        for member in members:
            region = arn_region(member["DBClusterArn"])
            if region not in regional:
                regional[region] = []
                with suppress(ConsoleError):  # a Region that is down must not hide the way to fail over
                    regional[region] = _load_region(aws.in_region(region))
            root.adopt(_find_member(regional[region], member, document))
        roots.append(root)
    roots += [database for database in regional[aws.region] if database.parent is None]
    return sorted(roots, key=lambda database: database.identifier)


def find_database(aws: Aws, kind: Kind, identifier: str) -> Database:
    """Return a database of this Region, linked to its parent and children. Raise NotFoundError."""
    for database in walk(load_databases(aws)):
        if (database.kind, database.region, database.identifier) == (kind, aws.region, identifier.lower()):
            return database
    raise NotFoundError(f"There is no {KIND_NAMES[kind]} {identifier} in {aws.region}.")


def read_earliest_restorable_time(aws: Aws, document: Document) -> object:
    """Return None if there is none. For an RDS instance, only its automated backup has this time."""
    if "DbiResourceId" not in document or not document.get("LatestRestorableTime"):
        return document.get("EarliestRestorableTime")
    backups = aws.read_all(
        "rds", "describe_db_instance_automated_backups", DbiResourceId=document["DbiResourceId"]
    )
    return next((item.get("RestoreWindow", {}).get("EarliestTime") for item in backups), None)


def arn_region(arn: str) -> str:
    return arn.split(":")[3]


def _load_region(aws: Aws) -> list[Database]:
    """Return the clusters with their instances, and the RDS instances with their read replicas."""
    cluster_documents = aws.read_all("rds", "describe_db_clusters")
    instances = {
        document["DBInstanceIdentifier"]: _instance(aws.region, document)
        for document in aws.read_all("rds", "describe_db_instances")
    }
    clusters = []
    for document in cluster_documents:
        identifier = document["DBClusterIdentifier"]
        arn = document["DBClusterArn"]
        role = Role.REPLICA_CLUSTER if document.get("ReplicationSourceIdentifier") else Role.REGIONAL_CLUSTER
        cluster = Database("cluster", aws.region, identifier, arn, document["Status"], role, document)
        # By name and not by role, so that in a failover the roles change while the rows stay in place.
        for member in sorted(document["DBClusterMembers"], key=lambda item: item["DBInstanceIdentifier"]):
            if (instance := instances.get(member["DBInstanceIdentifier"])) is not None:
                instance.role = Role.WRITER if member["IsClusterWriter"] else Role.READER
                cluster.adopt(instance)
        clusters.append(cluster)
    rds_instances = [instance for instance in instances.values() if instance.is_rds_instance]
    for instance in rds_instances:
        if source := instances.get(instance.document.get("ReadReplicaSourceDBInstanceIdentifier")):
            instance.role = Role.REPLICA
            source.adopt(instance)
    return clusters + rds_instances


def _instance(region: str, document: Document) -> Database:
    replicas = document.get("ReadReplicaDBInstanceIdentifiers") or document.get(
        "ReadReplicaDBClusterIdentifiers"
    )
    role = Role.PRIMARY if replicas else Role.INSTANCE
    identifier = document["DBInstanceIdentifier"]
    arn = document["DBInstanceArn"]
    return Database("instance", region, identifier, arn, document["DBInstanceStatus"], role, document)


def _find_member(candidates: list[Database], member: Document, global_document: Document) -> Database:
    arn = member["DBClusterArn"]
    cluster = next((database for database in candidates if database.arn == arn), None) or Database(
        "cluster",
        arn_region(arn),
        arn.rpartition(":")[2],
        arn,
        "unreachable",
        Role.REGIONAL_CLUSTER,
        {"Engine": global_document["Engine"]},
    )
    cluster.role = Role.PRIMARY_CLUSTER if member["IsWriter"] else Role.SECONDARY_CLUSTER
    return cluster
