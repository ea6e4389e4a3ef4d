"""The tabs of a database's page."""

import shlex
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime

from flask import url_for

from aurora_lab.console.actions.details import OPT_IN_LABELS, SCALING_METRICS, read_scaling
from aurora_lab.console.actions.network import inbound_rules, read_subnet_group
from aurora_lab.console.aws import Aws
from aurora_lab.console.context import action_url
from aurora_lab.console.databases import AURORA_MYSQL, ENGINE_NAMES, Database, read_earliest_restorable_time
from aurora_lab.console.pages.databases import maintenance_label, read_maintenance
from aurora_lab.console.pages.lists import read_snapshots, snapshots_panel
from aurora_lab.console.pages.panels import Buttons, Copyable, Link, Panel, Status, events_panel
from aurora_lab.console.steps import Document

RECENT_EVENT_MINUTES = 14 * 24 * 60
STORAGE_NAMES = {"aurora": "Aurora Standard", "aurora-iopt1": "Aurora I/O-Optimized"}


@dataclass(frozen=True, slots=True)
class Tab:
    label: str
    build: Callable[[Aws, Database], list[Panel]]


def _connectivity(aws: Aws, database: Database) -> list[Panel]:
    document = database.document
    if database.kind == "cluster":
        host = document["Endpoint"]
        port = document["Port"]
        endpoints = aws.read_all(
            "rds", "describe_db_cluster_endpoints", DBClusterIdentifier=database.identifier
        )
        rows = [_endpoint_row(database, item) for item in endpoints]
        actions = [Link("Create custom endpoint", action_url("create-endpoint", database))]
    elif "Endpoint" in document:
        host = document["Endpoint"]["Address"]
        port = document["Endpoint"]["Port"]
        actions = []
        rows = [(Copyable(host), Status(database.status), "Instance", port, Buttons(()))]
    else:
        return [Panel("endpoints", "Endpoints", ["Endpoint name"], empty="The instance has no endpoint yet.")]
    columns = ("Endpoint name", "Status", "Type", "Port", "")
    return [
        Panel("endpoints", "Endpoints", columns, rows, actions=actions),
        _connect_panel(database, host, port),
        Panel("network", "Networking", facts=_network_facts(aws, database)),
    ]


def _endpoint_row(cluster: Database, endpoint: Document) -> tuple[object, ...]:
    label = endpoint["EndpointType"].capitalize()
    links = []
    if name := endpoint.get("DBClusterEndpointIdentifier"):
        label += f" ({endpoint['CustomEndpointType']})"
        links.append(Link("Delete", action_url("delete-endpoint", cluster, endpoint_name=name), name))
    return (
        Copyable(endpoint["Endpoint"]),
        Status(endpoint["Status"]),
        label,
        cluster.document["Port"],
        Buttons(links),
    )


def _connect_panel(database: Database, host: str, port: int) -> Panel:
    owner = database.owner_document
    user = owner["MasterUsername"]
    name = owner.get("DatabaseName") or owner.get("DBName")
    if database.engine == AURORA_MYSQL:
        command = shlex.join(
            ["mysql", "-h", host, "-P", str(port), "-u", user, "-p", *([name] if name else [])]
        )
    else:
        command = shlex.join(["psql", "-h", host, "-p", str(port), "-U", user, "-d", name or "postgres"])
    if database.has_gateway:
        token = (
            f"aws rds generate-db-auth-token --hostname {shlex.quote(host)} --port {port} "
            f"--username {shlex.quote(user)} --region {shlex.quote(database.region)}"
        )
        command = f'PGPASSWORD="$({token})" {command}'
    facts: dict[str, object] = {"Command": Copyable(command, "connect-command")}
    if "MasterUserSecret" in owner:
        secret = shlex.quote(owner["MasterUserSecret"]["SecretArn"])
        facts["Password"] = Copyable(
            f"aws secretsmanager get-secret-value --secret-id {secret} --query SecretString --output text"
        )
    has_tokens = owner.get("IAMDatabaseAuthenticationEnabled")
    return Panel(
        "connect",
        "Connect to database",
        facts=facts,
        note='Run it in a terminal of the lab, or in any shell after eval "$(aurora-lab env)".',
        actions=[Link("Get token", action_url("get-token", database))] if has_tokens else [],
    )


def _network_facts(aws: Aws, database: Database) -> dict[str, object]:
    if database.has_gateway:
        return {"Network access type": "Internet access gateway", "VPC": "None", "Security groups": "None"}
    group = read_subnet_group(aws, database.document)
    facts: dict[str, object] = {"VPC": group["VpcId"], "Subnet group": group["DBSubnetGroupName"]}
    if database.kind == "cluster":
        return facts | {"Availability Zones": ", ".join(database.document["AvailabilityZones"])}
    return facts | {
        "Availability Zone": database.location,
        "Publicly accessible": database.document["PubliclyAccessible"],
        "Certificate authority": database.document.get("CACertificateIdentifier"),
    }


def security_group_panels(aws: Aws, database: Database) -> list[Panel]:
    groups = {group["GroupId"]: group for group in aws.read_all("ec2", "describe_security_groups")}
    panels = []
    for membership in database.document.get("VpcSecurityGroups", ()):
        group_id = membership["VpcSecurityGroupId"]
        if group_id not in groups:
            panels.append(
                Panel(group_id, f"Security group {group_id}", note="EC2 has no group with this id.")
            )
            continue
        name = groups[group_id]["GroupName"]
        rows = []
        for rule in inbound_rules(groups[group_id]):
            source = (
                f"Members of {groups[rule.source]['GroupName']}" if rule.source in groups else rule.source
            )
            url = action_url("remove-inbound-rule", database, group=name, rule=rule.key)
            rows.append((rule.protocol, rule.ports, source, Buttons([Link("Remove", url, rule.key)])))
        panels.append(
            Panel(
                group_id,
                f"Security group {name}",
                ("Protocol", "Ports", "Source", ""),
                rows,
                empty="There is no inbound rule, so this group lets nobody in.",
                note=f"Inbound rules of {group_id}.",
                actions=[Link("Add inbound rule", action_url("add-inbound-rule", database, group=name))],
            )
        )
    return panels


def _logs_and_events(aws: Aws, database: Database) -> list[Panel]:
    source = {"SourceType": f"db-{database.kind}", "SourceIdentifier": database.identifier}
    events = aws.read_all("rds", "describe_events", **source, Duration=RECENT_EVENT_MINUTES)
    recent = events_panel("Recent events", events, with_source=False)
    if database.kind == "cluster":
        return [_scaling_panel(aws, database), recent]
    files = []
    if database.status != "creating":
        files = aws.read_all("rds", "describe_db_log_files", DBInstanceIdentifier=database.identifier)
    rows = [
        (
            Link(
                file["LogFileName"],
                url_for("logs.show", identifier=database.identifier, file=file["LogFileName"]),
            ),
            datetime.fromtimestamp(file["LastWritten"] / 1000, UTC),
            f"{file['Size'] / 1000:,.1f} kB",
        )
        for file in files
    ]
    return [Panel("logs", "Logs", ("Name", "Last written", "Size"), rows[::-1], empty="No logs yet."), recent]


def _scaling_panel(aws: Aws, cluster: Database) -> Panel:
    limits, policies = read_scaling(aws, cluster)
    metrics = {choice.value: choice.label for choice in SCALING_METRICS}
    rows = []
    for policy in policies:
        name = policy["PolicyName"]
        configuration = policy["TargetTrackingScalingPolicyConfiguration"]
        metric = configuration.get("PredefinedMetricSpecification", {}).get("PredefinedMetricType")
        links = (
            [Link("Edit", action_url("auto-scaling", cluster, policy=name), name)]
            if metric in metrics
            else []
        )
        links.append(Link("Delete", action_url("delete-auto-scaling", cluster, policy=name), name))
        readers = f"{limits.get('MinCapacity')} to {limits.get('MaxCapacity')}"
        rows.append(
            (
                name,
                metrics.get(metric, "Custom"),
                f"{configuration['TargetValue']:g}",
                readers,
                Buttons(links),
            )
        )
    return Panel(
        "auto-scaling",
        "Auto scaling policies",
        ("Name", "Target metric", "Target value", "Readers", ""),
        rows,
        empty="No policies. A policy adds and removes readers as the load changes.",
        actions=[Link("Add", action_url("auto-scaling", cluster), "auto scaling policy")],
    )


def _configuration(_aws: Aws, database: Database) -> list[Panel]:
    document = database.document
    owner = database.owner_document
    storage = owner.get("StorageType") or "aurora"
    common = {
        "Engine": ENGINE_NAMES.get(database.engine, database.engine),
        "Engine version": document["EngineVersion"],
        "RDS Extended Support": not owner.get("EngineLifecycleSupport", "").endswith("-disabled"),
        "Resource ID": document.get("DbClusterResourceId") or document.get("DbiResourceId"),
        "Created": document.get("ClusterCreateTime") or document.get("InstanceCreateTime"),
        "Deletion protection": owner["DeletionProtection"],
    }
    specific = _cluster_facts(database) if database.kind == "cluster" else _instance_facts(database)
    is_encrypted = owner.get("StorageEncrypted") or owner.get("StorageEncryptionType") == "sse-rds"
    authentication = {
        "Master username": owner["MasterUsername"],
        "Password in Secrets Manager": "MasterUserSecret" in owner,
        "IAM database authentication": owner["IAMDatabaseAuthenticationEnabled"],
        "Initial database name": owner.get("DatabaseName") or owner.get("DBName"),
        "Storage": STORAGE_NAMES.get(storage) or f"{document['AllocatedStorage']} GiB, {storage}",
        "Encryption": (owner.get("KmsKeyId") or "With a key that AWS owns")
        if is_encrypted
        else "Not encrypted",
    }
    interval = document.get("MonitoringInterval")
    monitoring = {
        "Database Insights": owner.get("DatabaseInsightsMode", "standard").capitalize(),
        "Performance Insights": document.get("PerformanceInsightsEnabled", False),
        "Enhanced Monitoring": f"Every {interval} seconds" if interval else False,
        "Log exports": ", ".join(owner.get("EnabledCloudwatchLogsExports", ())) or "None",
    }
    return [
        Panel("configuration", "Configuration", facts=common | specific | {"ARN": Copyable(database.arn)}),
        Panel("authentication", "Authentication and storage", facts=authentication),
        Panel("monitoring", "Monitoring", facts=monitoring),
    ]


def _cluster_facts(cluster: Database) -> dict[str, object]:
    document = cluster.document
    group = document["DBClusterParameterGroup"]
    facts: dict[str, object] = {
        "DB cluster parameter group": Link(group, url_for("lists.parameters", kind="cluster", name=group)),
        "Multi-AZ": document["MultiAZ"],
        "RDS Data API": document.get("HttpEndpointEnabled", False),
        "Network access type": "Internet access gateway" if cluster.has_gateway else "VPC",
    }
    if capacity := document.get("ServerlessV2ScalingConfiguration"):
        facts["Capacity range"] = f"{capacity['MinCapacity']:g} to {capacity['MaxCapacity']:g} ACUs"
    return facts


def _instance_facts(instance: Database) -> dict[str, object]:
    document = instance.document
    group = document["DBParameterGroups"][0]["DBParameterGroupName"]
    statuses = instance.parameter_statuses.values()
    facts: dict[str, object] = {"Instance class": instance.size}
    if instance.cluster is None:
        facts["Multi-AZ"] = document["MultiAZ"]
        facts["Standby's zone"] = document.get("SecondaryAvailabilityZone")
    else:
        facts["Failover priority"] = f"tier-{document['PromotionTier']}"
    return facts | {
        "Parameter group": Link(group, url_for("lists.parameters", kind="instance", name=group)),
        "Parameter status": Status(next((status for status in statuses if status != "in-sync"), "in-sync")),
    }


def _maintenance(aws: Aws, database: Database) -> list[Panel]:
    document = database.document
    rows = []
    for action in read_maintenance(aws).get(database.arn, ()):
        links = [
            Link(label, action_url("apply-maintenance", database, maintenance=action["Action"], when=when))
            for when, label in OPT_IN_LABELS.items()
        ]
        rows.append(
            (action.get("Description") or action["Action"], maintenance_label(action), Buttons(links))
        )
    facts = {
        "Auto minor version upgrade": document.get("AutoMinorVersionUpgrade", False),
        "Maintenance window (UTC)": document["PreferredMaintenanceWindow"],
    }
    pending = [(name, str(value)) for name, value in database.pending.items()]
    panels = [
        Panel("maintenance", "Maintenance", facts=facts),
        Panel("pending-maintenance", "Pending maintenance", ("Description", "Status", ""), rows),
        Panel("pending-modifications", "Pending modifications", ("Attribute", "New value"), pending),
    ]
    if database.kind == "instance" and not database.is_rds_instance:  # backups belong to the cluster
        return panels
    backup = {
        "Retention period (days)": document["BackupRetentionPeriod"],
        "Backup window (UTC)": document["PreferredBackupWindow"],
        "Copy tags to snapshots": document["CopyTagsToSnapshot"],
        "Earliest restorable time": read_earliest_restorable_time(aws, document),
        "Latest restorable time": document.get("LatestRestorableTime"),
    }
    snapshots = [item for item in read_snapshots(aws, database.kind) if item.source == database.identifier]
    take = Link("Take snapshot", action_url("take-snapshot", database))
    return [
        *panels,
        Panel("backup", "Backup", facts=backup),
        snapshots_panel("snapshots", "Snapshots", snapshots, [take]),
    ]


def _tags(_aws: Aws, database: Database) -> list[Panel]:
    rows = [(tag["Key"], tag.get("Value")) for tag in database.document.get("TagList", ())]
    manage = Link("Manage tags", action_url("manage-tags", database))
    return [Panel("tags", "Tags", ("Key", "Value"), rows, empty="No tags.", actions=[manage])]


def _global_configuration(_aws: Aws, database: Database) -> list[Panel]:
    document = database.document
    facts = {
        "Engine": ENGINE_NAMES.get(database.engine, database.engine),
        "Engine version": document["EngineVersion"],
        "Deletion protection": document["DeletionProtection"],
        "Global writer endpoint": Copyable(document["Endpoint"]),
        "ARN": Copyable(database.arn),
    }
    rows = [
        (Copyable(member["DBClusterArn"]), member["IsWriter"], Status(member["SynchronizationStatus"]))
        for member in document["GlobalClusterMembers"]
    ]
    return [
        Panel("configuration", "Configuration", facts=facts),
        Panel("replication", "Replication", ("Cluster", "Accepts writes", "Synchronization"), rows),
    ]


TABS = {
    "connectivity": Tab("Connectivity & security", _connectivity),
    "monitoring": Tab("Monitoring", lambda _aws, _database: []),  # the page fetches the charts separately
    "logs": Tab("Logs & events", _logs_and_events),
    "configuration": Tab("Configuration", _configuration),
    "maintenance": Tab("Maintenance & backups", _maintenance),
    "tags": Tab("Tags", _tags),
}
GLOBAL_TABS = {"configuration": Tab("Configuration", _global_configuration)}
