"""The API of Aurora DSQL (FACTS 10.33): clusters and their tags.

Tables below say how each request parameter is treated.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any

from aurora_lab.emulator.controlplane.api.long_polling import long_poll
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.dsql.clusters import (
    DELETED,
    KIND,
    SERVICE,
    WITH_WITNESS,
    WITHOUT_WITNESS,
    DsqlCluster,
    DsqlClusters,
    conflict,
    details,
    invalid,
    members,
    not_found,
    period,
    quota,
    source_of,
)
from aurora_lab.emulator.controlplane.resources.shapes import MultiRegionProperties
from aurora_lab.emulator.controlplane.state.common import parse_arn, public
from aurora_lab.emulator.controlplane.state.region_state import LOWER, RegionState, random_id
from aurora_lab.emulator.controlplane.store import picked
from aurora_lab.emulator.endpoints.names import dsql_endpoint

MOST_CLUSTERS, MOST_LINKED = 20, 5
"""How many single-Region and multi-Region clusters an account can have (FACTS 10.14)."""
MOST_TAGS = 50
UNLINKED = "In this local region, only clusters in a single Region can be recovered to a point in time."
BRIEF = ("identifier", "arn", "status", "creationTime")
SETTLED = frozenset({"ACTIVE", "FAILED", "PENDING_SETUP", "PENDING_DELETE"})
"""Statuses that don't change by themselves within seconds."""
TOKENS_KEPT = 1000
"""The number of client tokens that are remembered: a client without an answer asks again within minutes."""

# How each request parameter for Aurora DSQL is treated; see `RequestRules`.

PRODUCT = "Aurora DSQL"
OWNED_BY_AWS = "AWS_OWNED_KMS_KEY"
"""The reserved value for a key that AWS owns; every cluster here has it."""
_OTHER_KEY = f"its clusters have the key that AWS owns ({OWNED_BY_AWS}), and their files are not encrypted"
_POLICIES = "its clusters have no policies, and whoever has a token may connect"
_METRICS = "it measures no single queries"

# The parameter `multiRegionProperties`: with which clusters and witness one is to be linked (FACTS 10.35).

AMERICA = frozenset({"us-east-1", "us-east-2", "us-west-2", "ca-central-1", "ca-west-1"})
ASIA = frozenset(
    {"ap-east-1", "ap-south-1", "ap-northeast-3", "ap-northeast-2", "ap-southeast-1", "ap-northeast-1"}
)
EUROPE = frozenset({"eu-central-1", "eu-west-1", "eu-west-2", "eu-west-3", "eu-south-2", "eu-north-1"})
LINKABLE = AMERICA | ASIA | EUROPE
"""The Regions that linked clusters and their witness can be in (FACTS 10.36)."""


class DsqlProvider:
    def __init__(self, region: RegionState) -> None:
        self.region = region
        self._answers: dict[tuple[str, str, str], dict[str, Any]] = {}
        """The answers to changes, by operation, cluster and client token."""

    def create_cluster(
        self,
        *,
        deletionProtectionEnabled: bool = True,
        tags: dict[str, str] | None = None,
        clientToken: str | None = None,
        multiRegionProperties: dict[str, Any] | None = None,
        recoveryPeriodInDays: int | None = None,
        source: dict[str, Any] | None = None,
        **others: Any,
    ) -> dict[str, Any]:
        """Create a cluster, empty or from a `source`. A repeated client token returns the cluster that it created."""
        CREATE.reject_unsupported(without_defaults(others))
        region, store, part = self.region, self.region.store, self.region.part(DsqlClusters)
        with part.linking:
            clusters = store.all(KIND)
            for known in clusters:
                if clientToken and known["_lab"]["client_token"] == clientToken:
                    return public(known)
            identifier = random_id(26, LOWER)
            arn = f"arn:aws:dsql:{region.name}:{region.account}:cluster/{identifier}"
            linked = None
            if multiRegionProperties is not None:
                linked = first_properties(region, arn, multiRegionProperties)
            _check_quota(clusters, linked is not None)
            origin = None if source is None else source_of(region, source)
            days = recoveryPeriodInDays
            if days is None:
                days = 0 if origin is None else period(origin[0])
            if linked is not None and (origin or days):
                raise invalid(UNLINKED)
            cluster: DsqlCluster = {
                "identifier": identifier,
                "arn": arn,
                "status": "CREATING",
                "creationTime": region.now(),
                "deletionProtectionEnabled": deletionProtectionEnabled,
                "encryptionDetails": {"encryptionType": "AWS_OWNED_KMS_KEY", "encryptionStatus": "ENABLED"},
                "endpoint": dsql_endpoint(identifier, region.name),
                "recoveryDetails": {"recoveryPeriodInDays": days},
                "tags": _checked_tags(tags or {}),
                "_lab": {
                    "port": region.free_port(),
                    "password": secrets.token_urlsafe(24),
                    "client_token": clientToken,
                },
            }
            if linked is not None:
                cluster["status"], cluster["multiRegionProperties"] = "PENDING_SETUP", linked
            if origin is not None:
                of, until = origin
                cluster["source"] = {"pointInTime": {"sourceClusterArn": of["arn"]}}
                # The data has the users with their passwords.
                cluster["_lab"]["password"] = of["_lab"]["password"]
                cluster["_lab"]["restore"] = {"source": of["identifier"], "until": until}
            store.put(KIND, identifier, cluster)
        part.wake()
        return public(cluster)

    def get_cluster(self, *, identifier: str, includeDeleted: bool = False) -> dict[str, Any]:
        """A cluster. A waiter is answered once its status has changed."""

        def settled() -> bool:
            found = self.region.store.get(KIND, identifier)
            return found is None or found["status"] in SETTLED

        long_poll(settled, self.region.changed)
        deleted = self.region.store.get(DELETED, identifier) if includeDeleted else None
        found = deleted or self._find(identifier)
        shown = public(found) | {"recoveryDetails": details(self.region, found)}
        if "restore" in found["_lab"] and found["status"] == "CREATING":
            shown["creationProgressPercent"] = 0
        return shown | {"status": self.region.part(DsqlClusters).shown_status(found)}

    def list_clusters(self, *, includeDeleted: bool = False) -> dict[str, Any]:
        found = self.region.store.all(KIND) + (self.region.store.all(DELETED) if includeDeleted else [])
        return {"clusters": [{key: item[key] for key in ("identifier", "arn")} for item in found]}

    def list_streams(self, *, clusterIdentifier: str) -> dict[str, Any]:
        """An empty list: clusters have no streams here."""
        self._find(clusterIdentifier)
        return {"streams": []}

    def update_cluster(
        self,
        *,
        identifier: str,
        deletionProtectionEnabled: bool | None = None,
        clientToken: str | None = None,
        multiRegionProperties: dict[str, Any] | None = None,
        recoveryPeriodInDays: int | None = None,
        **others: Any,
    ) -> dict[str, Any]:
        """Change a cluster, or name the peers of one that waits for them."""
        UPDATE.reject_unsupported(without_defaults(others))
        part = self.region.part(DsqlClusters)
        with part.linking:
            if done := self._answers.get(("update", identifier, clientToken or "")):
                return done
            linked = None
            if multiRegionProperties is not None:
                linked = next_properties(self.region, self._find(identifier), multiRegionProperties)
            with self.region.store.transaction():
                cluster = self._changeable(identifier, "ACTIVE", "PENDING_SETUP")
                if deletionProtectionEnabled is not None:
                    cluster["deletionProtectionEnabled"] = deletionProtectionEnabled
                if recoveryPeriodInDays is not None:
                    if recoveryPeriodInDays and "multiRegionProperties" in cluster:
                        raise invalid(UNLINKED)
                    cluster["recoveryDetails"] = {"recoveryPeriodInDays": recoveryPeriodInDays}
                if linked is not None:
                    cluster["multiRegionProperties"] = linked
                if cluster["status"] == "ACTIVE":
                    cluster["status"] = "UPDATING"
                self.region.store.put(KIND, identifier, cluster)
            # AWS gives the same answer for one that goes on waiting for its peers.
            cluster["status"] = "UPDATING"
            self._remember("update", cluster, clientToken)
        part.advance(identifier)
        part.wake()
        return dict(_brief(cluster))

    def delete_cluster(self, *, identifier: str, clientToken: str | None = None) -> dict[str, Any]:
        """Delete a cluster. One with peers waits until they are deleted, too."""
        part = self.region.part(DsqlClusters)
        with part.linking, self.region.store.transaction():
            if done := self._answers.get(("delete", identifier, clientToken or "")):
                return done
            # The update that removes the protection is mostly the previous call, with nothing left to do.
            cluster = self._changeable(identifier, "ACTIVE", "UPDATING", "PENDING_SETUP", "FAILED")
            if cluster["deletionProtectionEnabled"]:
                raise invalid(
                    f"Cluster {identifier} has deletion protection: update-cluster "
                    "--no-deletion-protection-enabled first.",
                    "deletionProtectionEnabled",
                )
            if cluster["status"] == "PENDING_SETUP":
                # It was never linked with the peers that it has named.
                cluster["multiRegionProperties"]["clusters"] = [cluster["arn"]]
            cluster["status"] = "PENDING_DELETE" if len(members(cluster)) > 1 else "DELETING"
            cluster["deletionTime"] = self.region.now()
            self.region.store.put(KIND, identifier, cluster)
            self._remember("delete", cluster, clientToken)
        part.silence()
        part.advance(identifier)
        part.wake()
        return dict(_brief(cluster))

    def list_tags_for_resource(self, *, resourceArn: str) -> dict[str, Any]:
        return {"tags": self._by_arn(resourceArn)["tags"]}

    def tag_resource(self, *, resourceArn: str, tags: dict[str, str]) -> dict[str, Any]:
        """Add or change a cluster's tags."""
        with self.region.store.transaction():
            cluster = self._by_arn(resourceArn)
            cluster["tags"] = _checked_tags({**cluster["tags"], **tags})
            self.region.store.put(KIND, cluster["identifier"], cluster)
        return {}

    def untag_resource(self, *, resourceArn: str, tagKeys: list[str]) -> dict[str, Any]:
        """Remove a cluster's tags; unknown keys are ignored."""
        with self.region.store.transaction():
            cluster = self._by_arn(resourceArn)
            cluster["tags"] = {key: value for key, value in cluster["tags"].items() if key not in tagKeys}
            self.region.store.put(KIND, cluster["identifier"], cluster)
        return {}

    def _find(self, identifier: str) -> DsqlCluster:
        found = self.region.store.get(KIND, identifier)
        if found is None:
            raise not_found(identifier)
        return found

    def _remember(self, operation: str, cluster: DsqlCluster, token: str | None) -> None:
        """Remember an answer, so that a change repeated with its client token is not done twice."""
        if token:
            self._answers[operation, cluster["identifier"], token] = _brief(cluster)
            while len(self._answers) > TOKENS_KEPT:
                del self._answers[next(iter(self._answers))]

    def _changeable(self, identifier: str, *statuses: str) -> DsqlCluster:
        cluster = self._find(identifier)
        if cluster["status"] not in statuses:
            advice = "wait until it is ACTIVE"
            if cluster["status"] == "PENDING_DELETE":
                advice = "delete its peers in the other Regions, too"
            raise conflict(identifier, f"Cluster {identifier} is {cluster['status']}: {advice}.")
        return cluster

    def _by_arn(self, arn: str) -> DsqlCluster:
        for cluster in self.region.store.all(KIND):
            if cluster["arn"] == arn:
                return cluster
        raise not_found(arn)


def _brief(cluster: DsqlCluster) -> Any:
    return picked(cluster, BRIEF)


def _checked_tags(tags: dict[str, str]) -> dict[str, str]:
    if len(tags) > MOST_TAGS or any(key.lower().startswith("aws:") for key in tags):
        raise invalid(f"A cluster can have {MOST_TAGS} tags at most, and none that begins with aws:.")
    return tags


def _check_quota(clusters: list[DsqlCluster], linked: bool) -> None:
    """Raises AwsError if there are as many clusters of a kind as AWS allows."""
    most, kind = (MOST_LINKED, "multi-Region") if linked else (MOST_CLUSTERS, "single-Region")
    if sum(("multiRegionProperties" in each) == linked for each in clusters) >= most:
        raise quota(most, kind)


_dsql = partial(RequestRules, service="dsql")
CREATE = _dsql(
    "CreateCluster",
    applied="source deletionProtectionEnabled tags clientToken multiRegionProperties recoveryPeriodInDays",
    refused={
        "kmsEncryptionKey": _OTHER_KEY,
        "policy": _POLICIES,
        "bypassPolicyLockoutSafetyCheck": _POLICIES,
        "metricGroups": _METRICS,
    },
)
UPDATE = _dsql(
    "UpdateCluster",
    applied="identifier deletionProtectionEnabled clientToken multiRegionProperties recoveryPeriodInDays",
    refused={
        "kmsEncryptionKey": _OTHER_KEY,
        "metricGroups": _METRICS,
    },
)
TABLES = (
    CREATE,
    UPDATE,
    _dsql("DeleteCluster", applied="identifier clientToken"),
    _dsql("GetCluster", applied="identifier includeDeleted"),
    _dsql("ListClusters", applied="includeDeleted maxResults nextToken"),
    _dsql("ListStreams", applied="clusterIdentifier maxResults nextToken"),
    _dsql("ListTagsForResource", applied="resourceArn"),
    _dsql("TagResource", applied="resourceArn tags"),
    _dsql("UntagResource", applied="resourceArn tagKeys"),
)
"""One for each operation of the provider."""


def without_defaults(asked: Mapping[str, Any]) -> dict[str, Any]:
    """The parameters, except the default key, which every cluster has."""
    return {name: value for name, value in asked.items() if value != OWNED_BY_AWS}


def first_properties(region: RegionState, arn: str, asked: dict[str, Any]) -> MultiRegionProperties | None:
    """What a new cluster is to be linked with; None for a cluster in one Region. Raises AwsError."""
    enabled, witness, named = _parts(asked)
    if enabled is False:
        if witness or named:
            raise invalid("multiRegionEnabled is false: leave out witnessRegion and clusters, too.")
        return None
    return _checked(region, arn, witness, named)


def next_properties(
    region: RegionState, cluster: DsqlCluster, asked: dict[str, Any]
) -> MultiRegionProperties:
    """The same for a cluster that waits for its peers, after an update. Raises AwsError."""
    if cluster["status"] != "PENDING_SETUP":
        raise invalid("Peers and witness can only be set while a cluster is PENDING_SETUP.")
    enabled, witness, named = _parts(asked)
    if enabled is False:
        raise invalid("A multi-Region cluster can't be changed to one in a single Region.")
    known = cluster["multiRegionProperties"].get("witnessRegion")
    if witness and not known:
        raise invalid("This cluster was created without a witness Region, to be linked with two others.")
    return _checked(region, cluster["arn"], witness or known, members(cluster) if named is None else named)


def _parts(asked: dict[str, Any]) -> tuple[bool | None, str | None, list[str] | None]:
    if not asked:
        raise invalid("multiRegionProperties needs witnessRegion, clusters or multiRegionEnabled.")
    return asked.get("multiRegionEnabled"), asked.get("witnessRegion"), asked.get("clusters")


def _checked(
    region: RegionState, arn: str, witness: str | None, named: Iterable[str] | None
) -> MultiRegionProperties:
    peers = [each for each in dict.fromkeys(named or ()) if each != arn]
    most = (WITH_WITNESS if witness else WITHOUT_WITNESS) - 1
    if len(peers) > most:
        raise invalid(
            f"{'With' if witness else 'Without'} a witness Region, a cluster has {most} peers at most."
        )
    places = [
        region.name,
        *(_place(region, each, witness) for each in peers),
        *([witness] if witness else []),
    ]
    if len(set(places)) < len(places):
        raise invalid(f"Each cluster and the witness need a Region of their own, not {', '.join(places)}.")
    if missing := [place for place in places if place not in LINKABLE]:
        raise invalid(f"There are no multi-Region clusters in {', '.join(missing)}.")
    found: MultiRegionProperties = {"clusters": [arn, *peers]}
    return {"witnessRegion": witness, **found} if witness else found


def _place(region: RegionState, arn: str, witness: str | None) -> str:
    """The Region of a peer, which has to wait for its own peers. Raises AwsError."""
    parsed = parse_arn(arn)
    if parsed is None or (parsed.service, parsed.account, parsed.kind) != (
        SERVICE,
        region.account,
        "cluster",
    ):
        raise not_found(arn)
    there = region.regions.get(parsed.region)
    peer = there.store.get(KIND, parsed.name) if there is not None else None
    if peer is None:
        raise not_found(arn)
    if peer["status"] != "PENDING_SETUP":
        raise invalid(f"Cluster {arn} is {peer['status']}: only one that is PENDING_SETUP can be linked.")
    if peer["multiRegionProperties"].get("witnessRegion") != witness:
        raise invalid(f"Cluster {arn} has another witness Region, or none.")
    return parsed.region
