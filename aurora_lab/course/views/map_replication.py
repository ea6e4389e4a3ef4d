"""Finds what replicates where among the map's databases, and keeps both ends together. It does no I/O."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import permutations
from typing import Any

Node = Mapping[str, Any]
"""A database as `map_model.select_databases` returns it, or one of its servers."""


@dataclass(frozen=True, slots=True)
class Replication:
    """A link from a cluster or an RDS server to its copy."""

    source: Node
    target: Node
    failure: str = ""
    """Why it has stopped although it should run."""
    inactivity: str = ""
    """Why it isn't meant to run: it has ended, or hasn't begun."""
    lag_ms: float | None = None
    lag_bytes: int | None = None
    is_synchronous: bool = False

    @property
    def stop_reason(self) -> str:
        return self.inactivity or self.failure


def find_server_replications(database: Node) -> Iterator[Replication]:
    """Yield the links among an RDS instance's servers. A cluster has none, because its instances share a volume."""
    for source, target in permutations(database["instances"], 2):
        if target.get("standby_of") == source["id"]:
            inactivity = "" if target["synchronous"] else "the standby isn't ready"
            yield Replication(source, target, _find_outage(source, target), inactivity, is_synchronous=True)
        elif target.get("source") == source["id"]:
            failure = _find_outage(source, target)
            if not failure and target.get("is_disconnected"):
                failure = f"{target['id']} isn't connected"
            yield Replication(source, target, failure, _describe_creation(target), target.get("lag_ms"))
        elif target.get("promoted_from") == source["id"]:
            yield _ended_by_promotion(source, target)


def find_replication(source: Node, target: Node) -> Replication | None:
    """Return the link from one database to another, if there is one."""
    if target.get("is_rds"):
        return None
    if source.get("is_rds"):
        return _find_aurora_replica_link(source, target)
    if _share(source, target, "global") and source["global"]["is_primary"]:
        down = [item["region"] for item in (source, target) if item.get("is_region_down")]
        failure = f"{down[0]} is down" if down else ""
        return Replication(
            source, target, failure, _describe_creation(target), target["global"].get("lag_ms")
        )
    if _share(source, target, "deployment") and source["deployment"]["color"] == "blue":
        return _describe_blue_green_link(source, target)
    return None


def find_replications(databases: Sequence[Node]) -> list[Replication]:
    inner = [link for database in databases for link in find_server_replications(database)]
    return inner + [link for pair in permutations(databases, 2) if (link := find_replication(*pair))]


def order_for_comparison(databases: Sequence[Node]) -> list[Node]:
    """Return the lesson's databases first, among those both ends of a replication, and then the newest.

    Only two pictures are in view beside the notebook. A replication's older end stays above when the roles change.
    """

    def find_partners(database: Node) -> list[Node]:
        return [
            other
            for other in databases
            if other is not database
            and (find_replication(database, other) or find_replication(other, database))
        ]

    def rank(database: Node) -> tuple[bool, bool, str]:
        return (
            database.get("is_lessons", False),
            bool(find_partners(database)),
            database.get("created_at", ""),
        )

    ordered: dict[int, Node] = {}
    for database in sorted(databases, key=rank, reverse=True):
        group = sorted([database, *find_partners(database)], key=lambda item: item.get("created_at", ""))
        # A clone makes sense only beside its source.
        group += [item for item in databases if item["id"] == database.get("source_cluster")]
        ordered |= {id(item): item for item in group}
    return list(ordered.values())


def _share(first: Node, second: Node, relation: str) -> bool:
    return relation in first and relation in second and first[relation]["id"] == second[relation]["id"]


def _find_outage(*servers: Node) -> str:
    return next((f"{server['id']} isn't running" for server in servers if not server["is_up"]), "")


def _describe_creation(target: Node) -> str:
    return f"{target['id']} is being created" if target["status"] == "creating" else ""


def _ended_by_promotion(source: Node, target: Node) -> Replication:
    return Replication(source, target, inactivity=f"{target['id']} was promoted")


def _find_aurora_replica_link(database: Node, cluster: Node) -> Replication | None:
    for server in database["instances"]:
        if cluster.get("replica_of") == server["id"]:
            is_promoting = cluster["status"] == "promoting"
            inactivity = f"{cluster['id']} is being promoted" if is_promoting else _describe_creation(cluster)
            return Replication(
                server, cluster, _find_outage(server), inactivity, cluster.get("source_lag_ms")
            )
        if cluster.get("promoted_from") == server["id"] and cluster.get("region") == server.get("region"):
            return _ended_by_promotion(server, cluster)
    return None


def _describe_blue_green_link(blue: Node, green: Node) -> Replication:
    deployment = green["deployment"]
    inactivity = {
        "PROVISIONING": "green is being prepared",
        "SWITCHOVER_IN_PROGRESS": "the switchover is running",
        "DELETING": "the deployment is being deleted",
    }.get(deployment["status"], "it ended with the switchover" if deployment["is_switched"] else "")
    writers = [item for cluster in (blue, green) for item in cluster["instances"] if item["role"] == "writer"]
    if deployment["status"] == "INVALID_CONFIGURATION":
        failure = "the deployment is broken"
    else:
        failure = _find_outage(*writers) or ("green isn't connected" if deployment["is_disconnected"] else "")
    return Replication(blue, green, failure, inactivity, lag_bytes=deployment["lag_bytes"])
