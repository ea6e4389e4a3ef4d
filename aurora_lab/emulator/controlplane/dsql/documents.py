"""The stored documents of DSQL clusters, and which cluster's server holds their data."""

from typing import Final, NotRequired, TypedDict

from aurora_lab.emulator.controlplane.schema.shapes import GetClusterOutput
from aurora_lab.emulator.controlplane.store import Kind

MASTER_USER = "admin"


class RestoreRequest(TypedDict):
    """The source cluster and the point in time that a new cluster is restored from."""

    source: str
    """The source cluster's identifier."""
    until: float
    """The recovery target, in seconds since the epoch."""


class DsqlLabFields(TypedDict):
    """The fields under `_lab` in a DSQL cluster's document."""

    port: int
    password: str
    client_token: str | None
    restore: NotRequired[RestoreRequest]
    """Present only until the restore is complete."""
    failure: NotRequired[str]
    """The reason why the restore failed."""
    backed_up_until: NotRequired[float]
    """The time at which a deleted cluster's backup ends, in seconds since the epoch.

    Present only if the cluster's last commits could not be archived.
    """


class DsqlCluster(GetClusterOutput):
    _lab: DsqlLabFields


DSQL_CLUSTER: Final = Kind[DsqlCluster]("DsqlCluster")


DELETED_DSQL_CLUSTER: Final = Kind[DsqlCluster]("DeletedDsqlCluster")
"""Deleted clusters that can still be recovered."""


def server_resource_id(identifier: str) -> str:
    return f"dsql-{identifier}"


def linked_cluster_arns(cluster: DsqlCluster) -> list[str]:
    """Return the ARNs of this cluster and its peers, including peers that aren't linked yet."""
    return cluster.get("multiRegionProperties", {}).get("clusters") or [cluster["arn"]]


def server_owner_arn(cluster: DsqlCluster) -> str:
    """Return the ARN of the linked cluster whose server stores the data of all of them."""
    return min(linked_cluster_arns(cluster))


def owns_server(cluster: DsqlCluster) -> bool:
    """Return whether the cluster runs a server, rather than using a peer's or waiting for its peers."""
    return cluster["status"] != "PENDING_SETUP" and server_owner_arn(cluster) == cluster["arn"]


def recovery_period_days(cluster: DsqlCluster) -> int:
    """Return the recovery period. A period of 0 days means that the cluster can't be recovered."""
    return cluster.get("recoveryDetails", {}).get("recoveryPeriodInDays", 0)
