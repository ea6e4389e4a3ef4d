"""Finds a lesson's own resources in one Region. A rollback changes nothing else.

A lesson owns what its requests created (`Store.creator`), and the clusters and RDS instances that its text names,
because a learner may create those in the console. It also owns their parts, such as instances, endpoints and snapshots.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER, server_resource_id
from aurora_lab.emulator.controlplane.schema.documents import BRANCH, CLUSTER, INSTANCE, TAGS
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

Documents = dict[str, dict[str, Document]]
"""Documents by kind and id."""

DATABASE_KINDS: tuple[str, ...] = (CLUSTER, INSTANCE, DSQL_CLUSTER)
LEDGER = "Ledger"
HISTORY_KINDS = ("Capacity", "BilledIO", "LentPassword", "ScalingActivity", LEDGER)
"""These change by themselves. They are rolled back, but are no reason for a rollback."""
PART_KINDS = (
    "DBClusterEndpoint",
    "DBClusterSnapshot",
    "DBSnapshot",
    "DBClusterAutomatedBackup",
    "DBClusterBacktrack",
    "DeletedDsqlCluster",
    "ScalableTarget",
    "ScalingPolicy",
    *HISTORY_KINDS,
)
"""These belong to whoever owns the database that they refer to."""
CREATED_KINDS: tuple[str, ...] = (
    BLUE_GREEN,
    BRANCH,
    "GlobalCluster",
    "DBProxy",
    "DBProxyEndpoint",
    "DBSubnetGroup",
    "OptionGroup",
    "DBClusterParameterGroup",
    "DBParameterGroup",
    "EventSubscription",
)
"""These belong to whoever created them."""
MOTO_KINDS = {
    "Secret": "secretsmanager",
    "MetricAlarm": "cloudwatch",
    "kms:Key": "kms",
    **dict.fromkeys(
        ("ec2:Vpc", "ec2:Subnet", "ec2:InternetGateway", "ec2:RouteTable", "SecurityGroup"), "ec2"
    ),
}
"""Like CREATED_KINDS, for the supporting services that lessons use. The values are the services."""


@dataclass(frozen=True, slots=True)
class Owner:
    app_id: str
    """The SDK application id that the lesson's requests carry."""
    names: Collection[str]
    """The identifiers of clusters and RDS instances in the lesson's text."""
    plane_ids: set[str]
    """The data planes that the lesson has owned so far. Unlike a name, this survives a rename and a deletion."""


def plane_id(kind: str, document: Mapping[str, Any]) -> str:
    """Return the id of the data plane of a cluster, an RDS instance or a DSQL cluster, and "" for other documents."""
    if kind == CLUSTER:
        return str(document["DbClusterResourceId"])
    if kind == DSQL_CLUSTER:
        return server_resource_id(document["identifier"])
    return str(document["_lab"].get("plane", "")) if kind == INSTANCE else ""


def plane_ids(documents: Documents) -> set[str]:
    return {plane_id(kind, item) for kind, items in documents.items() for item in items.values()} - {""}


def find_owned_documents(region: RegionState, owner: Owner) -> Documents:
    """Return the owner's documents, and add its new data planes to `owner.plane_ids`."""
    store = region.store

    def view(kind: str) -> Mapping[str, Document]:
        return store.view(Kind[Document](kind))

    with store.transaction():
        owned: Documents = {
            kind: {
                key: item
                for key, item in view(kind).items()
                if store.creator(kind, key) == owner.app_id and not _is_default(key, item)
            }
            for kind in (*CREATED_KINDS, *MOTO_KINDS)
        }
        # A controller creates these clusters, so they have no creator.
        derived = {item["_lab"]["cluster"] for item in owned[BRANCH].values()}
        owner.plane_ids.update(filter(None, (item["_lab"]["green"] for item in owned[BLUE_GREEN].values())))
        for kind in DATABASE_KINDS:
            for key, item in view(kind).items():
                creator = store.creator(kind, key) or (owner.app_id if key in owner.names else "")
                # Somebody else's RDS instance doesn't become the lesson's by getting a replica.
                is_replica = "ReadReplicaSourceDBInstanceIdentifier" in item
                if (creator == owner.app_id or key in derived) and not is_replica:
                    owner.plane_ids.update({plane_id(kind, item)} - {""})
            owned[kind] = {
                key: item for key, item in view(kind).items() if plane_id(kind, item) in owner.plane_ids
            }
        clusters = owned[CLUSTER]
        owned[INSTANCE] |= {
            key: item for key, item in view(INSTANCE).items() if item.get("DBClusterIdentifier") in clusters
        }
        references = {value.lower() for value in owner.plane_ids} | {f'"cluster:{name}"' for name in clusters}
        references |= {item["DbiResourceId"].lower() for item in owned[INSTANCE].values()}
        for kind in PART_KINDS:
            owned[kind] = {
                key: item
                for key, item in view(kind).items()
                if store.creator(kind, key) == owner.app_id
                or _mentions(key, item, references)
                or (
                    kind in ("DBClusterEndpoint", "DBClusterBacktrack")
                    and item["DBClusterIdentifier"] in clusters
                )
            }
        arns = {arn for items in owned.values() for item in items.values() for arn in _own_arns(item)}
        owned[TAGS] = {key: item for key, item in view(TAGS).items() if key in arns}
    return {kind: items for kind, items in owned.items() if items}


def find_folders(region: RegionState, documents: Documents, known_plane_ids: Collection[str]) -> list[Path]:
    """Return the existing folders of the data planes, their backups, and the snapshots in `documents`."""
    names = {name.lower() for name in known_plane_ids}
    for kind in ("DBClusterSnapshot", "DBSnapshot"):
        names |= {item["_lab"].get("folder") for item in documents.get(kind, {}).values()}
    candidates = (*region.home.data.glob("clusters/*"), *region.home.bucket.glob("*/*"))
    return sorted(folder for folder in candidates if folder.name in names)


def _is_default(key: str, document: Document) -> bool:
    """Return whether the region creates this resource at its first use, for everybody."""
    return key.startswith("default") or document.get("KeyManager") == "AWS"


def _mentions(key: str, document: Document, references: Collection[str]) -> bool:
    text = f"{key} {json.dumps(document)}".lower()
    return any(reference in text for reference in references)


def _own_arns(document: Document) -> list[str]:
    return [
        value
        for name, value in document.items()
        if name.endswith("Arn") and not name.startswith("Source") and isinstance(value, str)
    ]
