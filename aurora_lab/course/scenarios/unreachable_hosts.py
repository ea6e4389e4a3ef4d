"""Finds out why an endpoint doesn't answer, if waiting can't change that."""

import os
from collections.abc import Mapping
from typing import Any

from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.error_advice import error_code
from aurora_lab.course.scenarios.shown_calls import create_client
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.client.environment import is_connected_to_region
from aurora_lab.emulator.endpoints.names import EndpointKind, HostName, parse_host_name

STOPPED_STATUSES = ("stopped", "inaccessible-encryption-credentials-recoverable")
"""Statuses that a cluster keeps until it is started."""


def find_lasting_cause(host: str) -> str:
    """Return why a host stays unreachable until someone acts, or "" if a retry may succeed."""
    # Never ask a real account, as boto3 would in a `%%real_aws` cell.
    if (parsed := parse_host_name(host)) is None or not is_connected_to_region(os.environ):
        return ""
    try:
        rds = create_client("rds", parsed.region)
        clusters = _describe_all(rds, "describe_db_clusters", "DBClusters", "DBClusterIdentifier")
        instances = _describe_all(rds, "describe_db_instances", "DBInstances", "DBInstanceIdentifier")
    except (BotoCoreError, ClientError) as error:
        is_down = error_code(error) == "ServiceUnavailable"
        return f"The Region {parsed.region} is down." if is_down else ""
    if parsed.kind is EndpointKind.INSTANCE:
        return _explain_instance(parsed, instances)
    if parsed.kind is not EndpointKind.CUSTOM:
        return _explain_cluster(parsed, clusters, instances)
    owners = [name for name, item in clusters.items() if host.lower() in item.get("CustomEndpoints", ())]
    if not owners:
        return _describe_missing("custom endpoint", parsed)
    return _explain_cluster(parsed._replace(name=owners[0]), clusters, instances)


def failed_zones(region: str, instance: str) -> list[str]:
    """Return the AZs that are down for an instance. Another lesson's outage spares it."""
    home = Home(default_home())
    home.region = region
    try:
        outages = client.call_lab_api(home, "outages")
    except RegionError:  # A region in a container has no home here.
        return []
    return [] if instance in outages.get("spared", ()) else list(outages["zones"])


def _describe_all(rds: Any, action: str, key: str, identifier: str) -> dict[str, Document]:
    pages = rds.get_paginator(action).paginate()
    return {item[identifier]: item for page in pages for item in page[key]}


def _describe_missing(kind: str, host: HostName) -> str:
    return f"There is no {kind} {host.name}. It was deleted or renamed, or it hasn't been created yet."


def _explain_cluster(
    host: HostName, clusters: Mapping[str, Document], instances: Mapping[str, Document]
) -> str:
    cluster = clusters.get(host.name)
    if cluster is None or cluster["Status"] == "deleting":
        return _describe_missing("cluster", host)
    if cluster["Status"] in STOPPED_STATUSES:
        return f"The cluster {host.name} is {cluster['Status']}. `rds.start_db_cluster` starts it."
    zone_by_member = {
        name: item.get("AvailabilityZone", "")
        for name, item in instances.items()
        if item.get("DBClusterIdentifier") == host.name and item["DBInstanceStatus"] != "deleting"
    }
    zones = set(zone_by_member.values())
    if not zones:
        return f"The cluster {host.name} has no instance, so nothing can run a query. Add one first."
    if zones <= set(failed_zones(host.region, min(zone_by_member))):
        return f"Every instance of {host.name} is in an AZ that is down: {', '.join(sorted(zones))}."
    return ""


def _explain_instance(host: HostName, instances: Mapping[str, Document]) -> str:
    instance = instances.get(host.name)
    if instance is None or instance["DBInstanceStatus"] == "deleting":
        return _describe_missing("instance", host)
    if instance["DBInstanceStatus"] in STOPPED_STATUSES:
        return f"The instance {host.name} is {instance['DBInstanceStatus']}. Start it first."
    zones = failed_zones(host.region, host.name)
    stranded = {
        name: item["AvailabilityZone"]
        for name, item in instances.items()
        if item.get("AvailabilityZone") in zones and not item["MultiAZ"]
    }
    if host.name in stranded:
        standby = "" if "DBClusterIdentifier" in instance else ", and it has no standby to take over"
        return f"{host.name} is in {stranded[host.name]}, which is down{standby}."
    source = instance.get("ReadReplicaSourceDBInstanceIdentifier")
    if source in stranded and instance["DBInstanceStatus"] == "available":
        return (
            f"{host.name} is still a read replica of {source}, whose AZ is down. In the lab, a replica can't restart "
            "without its source. Promote it first, with `rds.promote_read_replica`."
        )
    return ""
