"""Removes the clusters and RDS instances that keep a lesson from starting over, and no others."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

import boto3  # type: ignore[import-untyped]
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.home import Home
from aurora_lab.course.display.outage_advice import fetch_faults
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.kernel.rerun.lesson_cells import find_database_names
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.course.records.replay_record import ReplayRecord
from aurora_lab.course.records.run_journal import clear_journals
from aurora_lab.course.scenarios.global_database import leave_global_database
from aurora_lab.course.scenarios.waiting import StillWaitingError
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.lab_api.fault_requests import build_fault_request, format_fault_result

Reporter = Callable[[str], None]
ClientFactory = Callable[..., Any]
"""Like `boto3.client`."""
LESSON_NUMBER = re.compile(r"\d\d")
QUOTED_NAME = re.compile(r"`([a-z][a-z0-9-]*)`")


@dataclass(frozen=True, slots=True)
class Cluster:
    name: str
    region: str
    is_lessons: bool
    """Whether a lesson's cell has created it, and the user hasn't protected it since."""
    is_dsql: bool = False
    is_protected: bool = False


@dataclass(frozen=True, slots=True)
class Removal:
    region: str
    removed: list[Cluster]
    """The lessons' clusters, and others that have a name which this lesson needs. Those leave a snapshot."""
    kept: list[Cluster]
    instances: list[str] = field(default_factory=list)
    """The RDS instances to remove, replicas first. A lesson's cell made them, and this lesson uses their names."""

    def names(self) -> list[str]:
        return [*(item.name for item in self.removed), *self.instances]

    def describe(self) -> list[tuple[str, str]]:
        """Return rows for a card or a terminal."""
        instances = [Cluster(name, self.region, is_lessons=True) for name in self.instances]
        groups = (
            ("Deletes", [item for item in (*self.removed, *instances) if item.is_lessons], "with all data."),
            (
                "Also deletes",
                [item for item in self.removed if not item.is_lessons],
                "which no lesson's cell made, but which is in this lesson's way. A final snapshot keeps the data.",
            ),
            ("Keeps", self.kept, "which you made or protected yourself."),
        )
        return [
            (label, f"{', '.join(map(self._name, items))}, {text}") for label, items, text in groups if items
        ]

    def _name(self, cluster: Cluster) -> str:
        return f"`{cluster.name}`" + ("" if cluster.region == self.region else f" in {cluster.region}")


def list_lesson_names(paths: CoursePaths, lesson: str) -> list[str]:
    """Return the names that a lesson gives to its databases. Raises CourseError and NotebookError."""
    files = [paths.notebook_path(lesson)]
    if lesson in paths.lesson_numbers():
        files.append(paths.solved_notebook_path(lesson))
    cells = [cell for file in files for cell in notebooks.read(file).cells if cell.cell_type == "code"]
    setup = load_lesson(paths.checks_path(lesson)).setup_cell
    return find_database_names([setup, *(cell.source for cell in cells)])


def plan_lesson_removal(home: Home, paths: CoursePaths, lesson: str) -> Removal:
    """Decide what to remove before this lesson starts over. Raises CourseError and NotebookError."""
    # Only the prose names what a scenario creates, or an answer if there are no solutions.
    cells = notebooks.read(paths.notebook_path(lesson)).cells
    mentioned = {name for cell in cells for name in QUOTED_NAME.findall(cell.source)}
    return plan_removal(home, list_lesson_names(paths, lesson), mentioned=mentioned)


def plan_removal(
    home: Home,
    names: Collection[str],
    create_client: ClientFactory = boto3.client,
    *,
    mentioned: Collection[str] = (),
) -> Removal:
    """Decide what to remove before a lesson that needs `names` starts over. Raises CourseError.

    An RDS instance with a `mentioned` name is removed if a lesson made it, and is otherwise left alone.
    """
    rds = create_client("rds")
    removal = Removal(rds.meta.region_name, [], [])
    try:
        creators = client.call_lab_api(home, "savepoints", {"action": "creators"})
        for group in (
            *_list_aurora_groups(create_client, creators),
            *_list_dsql_groups(create_client, creators),
        ):
            if any(item.is_lessons or item.name in names for item in group):
                removal.removed.extend(group)
            else:
                removal.kept.extend(group)
        removal.instances.extend(_select_instances(rds, names, mentioned, creators, removal.names()))
    except (BotoCoreError, ClientError, client.RegionError) as error:
        raise CourseError(f"The region's clusters could not be listed ({error}).") from error
    for item in removal.removed:
        if not item.is_lessons and (item.is_protected or item.is_dsql):
            raise CourseError(
                f"The cluster {item.name} is in this lesson's way. You made or changed it yourself, and the lab "
                "doesn't delete such a cluster if it is protected or can't have a snapshot. Rename or delete it."
            )
    return removal


def remove_clusters(
    home: Home, removal: Removal, report: Reporter, create_client: ClientFactory = boto3.client
) -> None:
    """Delete the clusters with their instances and endpoints, and wait until they are gone. Raises CourseError."""
    clear_journals(home)
    _end_outages(home, removal, report)
    for cluster in removal.removed:
        service = create_client("dsql" if cluster.is_dsql else "rds", region_name=cluster.region)
        report(f"Removing the cluster {cluster.name} in {cluster.region} ...")
        try:
            if cluster.is_dsql:
                _delete_dsql_cluster(service, cluster.name)
                continue
            _dissolve_global_database(service, cluster.name)
            snapshot = (
                "" if cluster.is_lessons else f"{cluster.name}-{datetime.now().astimezone():%Y-%m-%d-%H%M%S}"
            )
            _delete_cluster(service, cluster.name, snapshot)
        except (BotoCoreError, ClientError, StillWaitingError) as error:
            raise CourseError(
                f"The cluster {cluster.name} could not be removed ({error}). Check `aurora-lab status` and run the "
                "command again, or start over with an empty region: `aurora-lab reset`."
            ) from error
        if snapshot:
            report(f"Its data is in the snapshot {snapshot}.")
    # Linked DSQL clusters disappear only together.
    for cluster in removal.removed:
        if cluster.is_dsql:
            waiter = create_client("dsql", region_name=cluster.region).get_waiter("cluster_not_exists")
            try:
                waiter.wait(identifier=cluster.name)
            except BotoCoreError as error:
                raise CourseError(
                    f"The DSQL cluster {cluster.name} could not be removed ({error})."
                ) from error
    for name in removal.instances:
        report(f"Removing the instance {name} ...")
        try:
            _delete_instance(create_client("rds"), name)
        except (BotoCoreError, ClientError) as error:
            raise CourseError(f"The instance {name} could not be removed ({error}).") from error
    ReplayRecord(home).clear()


def _end_outages(home: Home, removal: Removal, report: Reporter) -> None:
    """End those that would stall the deletion or the setup. Several exercises leave one behind."""
    for fault in fetch_faults(home):
        region = fault.get("region", removal.region)
        is_removed = any(
            (item.region, item.name) == (region, fault.get("cluster")) for item in removal.removed
        )
        if "cluster" in fault and not is_removed:
            continue
        target = Home(home.folder)
        target.region = fault.get("region", "")
        request = build_fault_request(fault["kind"], fault["name"], "undo", fault.get("cluster"))
        try:
            report(format_fault_result(client.call_lab_api(target, "fault", request)))
        except client.RegionError as error:
            raise CourseError(f"The outage of {fault['name']} could not be ended ({error}).") from error


def _select_instances(
    rds: Any,
    names: Collection[str],
    mentioned: Collection[str],
    creators: Mapping[str, str],
    removed_clusters: Collection[str],
) -> list[str]:
    """Return the RDS instances to remove. Raise CourseError if one with a needed name is the user's."""
    existing = list(rds.get_paginator("describe_db_instances").paginate().search("DBInstances"))
    lessons = {
        item["DBInstanceIdentifier"]
        for item in existing
        if "DBClusterIdentifier" not in item
        and LESSON_NUMBER.fullmatch(creators.get(item["DbiResourceId"], ""))
    }
    names = {*names, *lessons.intersection(mentioned)}
    instances = [
        item
        for item in existing
        if item["DBInstanceIdentifier"] in names and item.get("DBClusterIdentifier") not in removed_clusters
    ]
    for item in instances:
        replicas = [
            *(name for name in item.get("ReadReplicaDBInstanceIdentifiers", ()) if name not in names),
            *(
                name
                for name in item.get("ReadReplicaDBClusterIdentifiers", ())
                if name not in removed_clusters
            ),
        ]
        blocked = f"The instance {item['DBInstanceIdentifier']} is in this lesson's way."
        if item["DBInstanceIdentifier"] not in lessons:
            raise CourseError(
                f"{blocked} You made or protected it yourself, so the lab doesn't delete it. Rename it, or turn "
                "off any deletion protection and delete it."
            )
        if replicas:
            raise CourseError(
                f"{blocked} The lab doesn't delete it while {replicas[0]} is its replica. Promote or delete the "
                "replica."
            )
    instances.sort(key=lambda item: "ReadReplicaSourceDBInstanceIdentifier" not in item)
    return [item["DBInstanceIdentifier"] for item in instances]


def _delete_instance(rds: Any, name: str) -> None:
    (instance,) = rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"]
    if instance["DBInstanceStatus"] != "deleting":
        if instance["DBInstanceStatus"] == "stopped":
            rds.start_db_instance(DBInstanceIdentifier=name)
        rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
        if instance.get("DeletionProtection"):
            rds.modify_db_instance(DBInstanceIdentifier=name, DeletionProtection=False, ApplyImmediately=True)
        rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)
    rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)


def _list_aurora_groups(create_client: ClientFactory, creators: Mapping[str, str]) -> Iterator[list[Cluster]]:
    """Yield each cluster of the Region, together with the other members of its global database."""
    rds = create_client("rds")
    global_members = [_member_locations(item) for item in rds.describe_global_clusters()["GlobalClusters"]]
    for cluster in rds.get_paginator("describe_db_clusters").paginate().search("DBClusters"):
        location = (rds.meta.region_name, cluster["DBClusterIdentifier"])
        group = []
        for region, name in next((members for members in global_members if location in members), [location]):
            (member,) = create_client("rds", region_name=region).describe_db_clusters(
                DBClusterIdentifier=name
            )["DBClusters"]
            is_lessons = bool(LESSON_NUMBER.fullmatch(creators.get(member["DbClusterResourceId"], "")))
            group.append(
                Cluster(name, region, is_lessons, is_protected=member.get("DeletionProtection", False))
            )
        yield group


def _list_dsql_groups(create_client: ClientFactory, creators: Mapping[str, str]) -> Iterator[list[Cluster]]:
    """Yield each DSQL cluster of the Region, together with its peers."""
    dsql = create_client("dsql")
    for summary in dsql.get_paginator("list_clusters").paginate().search("clusters"):
        cluster = dsql.get_cluster(identifier=summary["identifier"])
        arns = [cluster["arn"]]
        if cluster["status"] != "PENDING_SETUP":
            arns = cluster.get("multiRegionProperties", {}).get("clusters", arns)
        locations = [(arn.rpartition("/")[2], arn.split(":")[3]) for arn in arns]
        yield [
            Cluster(
                name, region, bool(LESSON_NUMBER.fullmatch(creators.get(f"dsql-{name}", ""))), is_dsql=True
            )
            for name, region in locations
        ]


def _delete_dsql_cluster(dsql: Any, identifier: str) -> None:
    status = dsql.get_cluster(identifier=identifier)["status"]
    if status == "PENDING_DELETE":
        return
    if status != "PENDING_SETUP":
        dsql.get_waiter("cluster_active").wait(identifier=identifier)
    dsql.update_cluster(identifier=identifier, deletionProtectionEnabled=False)
    dsql.delete_cluster(identifier=identifier)


def _member_locations(global_cluster: dict[str, Any]) -> list[tuple[str, str]]:
    """Return each member's Region and name."""
    arns = (member["DBClusterArn"].split(":") for member in global_cluster["GlobalClusterMembers"])
    return [(arn[3], arn[-1]) for arn in arns]


def _dissolve_global_database(rds: Any, name: str) -> None:
    """Delete the cluster's global database, if it has one, and leave its members."""
    location = (rds.meta.region_name, name)
    for global_cluster in rds.describe_global_clusters()["GlobalClusters"]:
        if location in _member_locations(global_cluster):
            primary = max(global_cluster["GlobalClusterMembers"], key=lambda member: member["IsWriter"])
            leave_global_database(rds, primary)


def _delete_cluster(rds: Any, name: str, final_snapshot: str) -> None:
    cluster = rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]
    # Without its KMS key, a cluster never becomes available, but it can still be deleted.
    is_inaccessible = cluster["Status"].startswith("inaccessible")
    if cluster["Status"] == "stopped":
        rds.start_db_cluster(DBClusterIdentifier=name)
    if not is_inaccessible:
        rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=name)
    if cluster.get("DeletionProtection"):
        rds.modify_db_cluster(DBClusterIdentifier=name, DeletionProtection=False, ApplyImmediately=True)
    for endpoint in rds.describe_db_cluster_endpoints(DBClusterIdentifier=name)["DBClusterEndpoints"]:
        if endpoint["EndpointType"] == "CUSTOM":
            endpoint_id = endpoint["DBClusterEndpointIdentifier"]
            rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier=endpoint_id)
    # Delete the readers first, because deleting a writer that has readers causes a failover.
    members = sorted(cluster["DBClusterMembers"], key=lambda member: member["IsClusterWriter"])
    instances = [member["DBInstanceIdentifier"] for member in members]
    for instance in instances:
        if not is_inaccessible:
            rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=instance)
        rds.delete_db_instance(DBInstanceIdentifier=instance)
    for instance in instances:
        rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=instance)
    options = {"FinalDBSnapshotIdentifier": final_snapshot} if final_snapshot else {"SkipFinalSnapshot": True}
    rds.delete_db_cluster(DBClusterIdentifier=name, **options)
    rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name)
