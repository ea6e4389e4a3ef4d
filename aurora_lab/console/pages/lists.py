"""The pages of the navigation that are plain lists: snapshots, backups, proxies, groups and events."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from flask import Blueprint, render_template, request, url_for

from aurora_lab.console.actions.backups import SNAPSHOT_APIS
from aurora_lab.console.actions.network import DEFAULT_GROUP
from aurora_lab.console.aws import Aws
from aurora_lab.console.catalog import PARAMETER_GROUP_APIS
from aurora_lab.console.context import action_url, current_aws, matches_filter
from aurora_lab.console.databases import ENGINE_NAMES
from aurora_lab.console.pages.panels import Buttons, Copyable, Link, Panel, Status, events_panel
from aurora_lab.console.steps import Document
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp

MAX_PARAMETERS = 100

blueprint = Blueprint("lists", __name__)


@dataclass(frozen=True, slots=True)
class Snapshot:
    kind: str
    name: str
    source: str
    document: Document


def read_snapshots(aws: Aws, kind: str) -> list[Snapshot]:
    noun, name_param = SNAPSHOT_APIS[kind]
    source_key = "DBClusterIdentifier" if kind == "cluster" else "DBInstanceIdentifier"
    documents = aws.read_all("rds", f"describe_{noun}s")
    return [Snapshot(kind, item[name_param], item[source_key], item) for item in documents]


def snapshots_panel(
    panel_id: str, title: str, items: Sequence[Snapshot], actions: Sequence[Link] = ()
) -> Panel:
    rows = []
    for item in items:
        args = {"snapshot": item.name, "kind": item.kind}
        document = item.document
        links = [Link("Restore snapshot", action_url("restore-snapshot", None, **args), item.name)]
        if document["SnapshotType"] == "manual":
            links.append(Link("Delete", action_url("delete-snapshot", None, **args), item.name))
        engine = f"{ENGINE_NAMES.get(document['Engine'], document['Engine'])} {document['EngineVersion']}"
        created = document.get("SnapshotCreateTime")
        rows.append((item.name, item.source, Status(document["Status"]), engine, created, Buttons(links)))
    columns = ("Snapshot name", "Database", "Status", "Engine", "Created", "")
    optional = ("Database", "Engine", "Created")
    return Panel(
        panel_id, title, columns, rows, empty="No snapshots.", actions=actions, optional_columns=optional
    )


@blueprint.get("/snapshots")
def snapshots() -> str:
    aws = current_aws()
    items = [
        item
        for kind in SNAPSHOT_APIS
        for item in read_snapshots(aws, kind)
        if matches_filter(item.name, item.source)
    ]
    manual = [item for item in items if item.document["SnapshotType"] == "manual"]
    return _render(
        "Snapshots",
        snapshots_panel("manual-snapshots", "Manual snapshots", manual),
        snapshots_panel(
            "system-snapshots", "System snapshots", [item for item in items if item not in manual]
        ),
        action=Link("Take snapshot", action_url("take-snapshot")),
    )


@blueprint.get("/automated-backups")
def automated_backups() -> str:
    aws = current_aws()
    current: list[Sequence[object]] = []
    retained: list[Sequence[object]] = []
    for backup in (
        *aws.read_all("rds", "describe_db_cluster_automated_backups"),
        *aws.read_all("rds", "describe_db_instance_automated_backups"),
    ):
        kind = "cluster" if "DBClusterIdentifier" in backup else "instance"
        name = backup[f"DB{kind.capitalize()}Identifier"]
        window = backup.get("RestoreWindow", {})
        is_retained = kind == "cluster" and backup["Status"] == "retained"
        args = {"backup": backup["DbClusterResourceId"]} if is_retained else {kind: name}
        links = [Link("Restore to point in time", action_url("restore-to-point-in-time", None, **args), name)]
        links += [Link("Delete", action_url("delete-backup", None, **args), name)] if is_retained else []
        if matches_filter(name):
            row = (name, window.get("EarliestTime"), window.get("LatestTime"), Buttons(links))
            (retained if is_retained else current).append(row)
    columns = ("Database", "Earliest restorable time", "Latest restorable time", "")
    optional = ["Earliest restorable time"]
    return _render(
        "Automated backups",
        Panel("current-backups", "Current", columns, current, empty="No backups.", optional_columns=optional),
        Panel(
            "retained-backups",
            "Retained",
            columns,
            retained,
            empty="None. When you delete a cluster, you can choose to retain its backups.",
            optional_columns=optional,
        ),
    )


@blueprint.get("/proxies")
def proxies() -> str:
    rows = [
        (
            name,
            Status(proxy["Status"]),
            Copyable(proxy["Endpoint"]),
            Buttons([Link("Delete", action_url("delete-proxy", proxy=name), name)]),
        )
        for proxy in current_aws().read_all("rds", "describe_db_proxies")
        if matches_filter(name := proxy["DBProxyName"])
    ]
    empty = "No proxies. To get one, select Create an RDS Proxy when you create a database."
    return _render("Proxies", Panel("proxies", "", ("Name", "Status", "Endpoint", ""), rows, empty=empty))


@blueprint.get("/subnet-groups")
def subnet_groups() -> str:
    rows = [
        (
            name,
            group["VpcId"],
            ", ".join(sorted({subnet["SubnetAvailabilityZone"]["Name"] for subnet in group["Subnets"]})),
            Buttons(
                []
                if name == DEFAULT_GROUP
                else [Link("Delete", action_url("delete-subnet-group", group=name), name)]
            ),
        )
        for group in current_aws().read_all("rds", "describe_db_subnet_groups")
        if matches_filter(name := group["DBSubnetGroupName"])
    ]
    return _render(
        "Subnet groups", Panel("subnet-groups", "", ("Name", "VPC", "Availability Zones", ""), rows)
    )


@blueprint.get("/parameter-groups")
def parameter_groups() -> str:
    aws = current_aws()
    rows = []
    for kind, api in PARAMETER_GROUP_APIS.items():
        for group in api.read_groups(aws):
            name = group[api.name_param]
            delete = Link("Delete", action_url("delete-parameter-group", kind=kind, group=name), name)
            link = Link(name, url_for(".parameters", kind=kind, name=name))
            if matches_filter(name):
                buttons = Buttons([] if _is_default_group(name) else [delete])
                rows.append((link, api.label, group["DBParameterGroupFamily"], group["Description"], buttons))
    columns = ("Name", "Type", "Family", "Description", "")
    return _render(
        "Parameter groups",
        Panel("parameter-groups", "", columns, rows, optional_columns=("Family", "Description")),
        action=Link("Create parameter group", action_url("create-parameter-group")),
    )


@blueprint.get("/parameter-groups/<any(cluster, instance):kind>/<name>")
def parameters(kind: str, name: str) -> str:
    api = PARAMETER_GROUP_APIS[kind]
    matches = [
        item for item in api.read_parameters(current_aws(), name) if matches_filter(item["ParameterName"])
    ]
    matches.sort(key=lambda item: (item.get("Source") != "user", item["ParameterName"]))
    rows = []
    for item in matches[:MAX_PARAMETERS]:
        parameter = item["ParameterName"]
        edit = Link(
            "Edit", action_url("edit-parameter", kind=kind, group=name, parameter=parameter), parameter
        )
        buttons = Buttons([edit] if item["IsModifiable"] and not _is_default_group(name) else [])
        source = "Modified" if item.get("Source") == "user" else "Default"
        rows.append((parameter, item.get("ParameterValue"), item["ApplyType"].capitalize(), source, buttons))
    notes = ["A default group can't be changed: create your own."] if _is_default_group(name) else []
    if len(matches) > MAX_PARAMETERS:
        notes.append(
            f"These are the first {MAX_PARAMETERS} of {len(matches)} parameters. Use the filter to find others."
        )
    columns = ("Name", "Value", "Apply type", "Source", "")
    panel = Panel("parameters", api.label, columns, rows, note=" ".join(notes), optional_columns=["Source"])
    return _render(
        name, panel, parent=Link("Parameter groups", url_for(".parameter_groups")), interval_ms=2000
    )


@blueprint.get("/events")
def events() -> str:
    # DescribeEvents starts with the oldest, so it would take all its pages to get the newest.
    start, text = iso_timestamp(datetime.now(UTC) - timedelta(days=1)), request.args.get("q", "").strip()
    aws = current_aws()
    last = client.read_lab_api(aws.connection.info, "last-events", region=aws.region, start=start, text=text)
    matches = [event | {"Date": datetime.fromisoformat(event["at"])} for event in last]
    return _render("Events", events_panel("Last 24 hours", matches, with_source=True))


@blueprint.get("/code")
def code_history() -> str:
    return render_template("code_history.html", title="Code history")


def _render(
    title: str,
    *panels: Panel,
    action: Link | None = None,
    parent: Link | None = None,
    interval_ms: int | None = None,
) -> str:
    return render_template(
        "list.html", title=title, panels=panels, action=action, parent=parent, interval=interval_ms
    )


def _is_default_group(name: str) -> bool:
    return name.startswith("default.")
