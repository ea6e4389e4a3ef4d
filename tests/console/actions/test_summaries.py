"""Compares what each form says with the region's description before and after it, while other changes are pending."""

import socket
from datetime import UTC, datetime, timedelta
from functools import partial
from unittest.mock import ANY

import pytest

from aurora_lab.console.actions.registry import ACTIONS
from aurora_lab.testing.temporary_region import aws_client, require_region_info
from support.console.regions import create_cluster, create_rds_instance, fake_region, real_region
from support.console.state import describe_state, wait_for_stable_state
from support.console_client import CONFIRMED, LOGIN, ConsoleClient, open_app
from support.live.region import PASSWORD
from support.waiting import eventually

pytestmark = pytest.mark.extended

WINDOW = "{0:%a}:05:00-{0:%a}:05:30".format(datetime.now(UTC) + timedelta(days=3)).lower()
"""It doesn't open during the tests."""
LATER = f"In the next maintenance window ({WINDOW} UTC)."
GONE = None
SHOP, WRITER, READER, PLAIN = (
    "DBClusters/shop",
    "DBInstances/shop-1",
    "DBInstances/shop-2",
    "DBInstances/plain",
)
CAPACITY = {"ServerlessV2ScalingConfiguration": {"MinCapacity": 0.5, "MaxCapacity": 16}}
SERVERLESS = {"DB instance class": "Serverless v2"}
UNDERSTOOD = {"I understand that it starts again by itself after 7 days": True}
DERIVED_FIELDS = {"ServerlessV2PlatformVersion", "ReaderEndpoint", "StatusInfos"}
"""They follow from other fields. So do times."""


class Region:
    """Has a cluster with two instances and an RDS instance. Each has a change that waits for the window."""

    def __init__(self, home, cluster_change, other_regions=()):
        self.rds = aws_client(home)
        self.console = ConsoleClient(open_app(require_region_info(home)))
        self._describe = partial(describe_state, home, other_regions)
        windows = {"PreferredMaintenanceWindow": WINDOW, "PreferredBackupWindow": "01:00-01:30"}
        create_cluster(home, instances=2, EnableHttpEndpoint=True, **windows)
        create_rds_instance(home, BackupRetentionPeriod=1, **windows)
        self.describe()
        for name in ("shop-1", "shop-2", "plain"):
            self.rds.modify_db_instance(DBInstanceIdentifier=name, PreferredMaintenanceWindow=WINDOW)
            self.rds.modify_db_instance(DBInstanceIdentifier=name, DBInstanceClass="db.r6g.2xlarge")
        self.rds.modify_db_cluster(DBClusterIdentifier="shop", **cluster_change)
        self.state = self.describe()
        assert all(self.state[key]["PendingModifiedValues"] for key in (SHOP, WRITER, READER, PLAIN))

    def describe(self):
        """Return the resources by KIND/NAME, without the endpoints and backups that every cluster has."""
        return {
            f"{kind}/{item.get('DBClusterEndpointIdentifier', name)}": {
                field: value
                for field, value in item.items()
                if field not in DERIVED_FIELDS and value != "TIME"
            }
            for kind, items in wait_for_stable_state(self._describe).items()
            for name, item in items.items()
            if item.get("EndpointType", "CUSTOM") == "CUSTOM"
            and (not kind.endswith("AutomatedBackups") or item["Status"] == "retained")
        }

    def check(self, action, values, statement, changes):
        """Submit a form that has `statement`, and assert that nothing but `changes` happens.

        Of a new resource, they have some fields. Of any other, they have all that differ.
        """
        form = self.console.get(f"actions/{action}").fill(values)
        form.submit()
        assert self.take_changes(changes) == changes
        assert statement in form.text()

    def take_changes(self, expected):
        before, self.state = self.state, self.describe()
        changes = dict.fromkeys(before.keys() - self.state.keys(), GONE)
        for key, new in self.state.items():
            if (old := before.get(key)) is None:
                changes[key] = {field: new.get(field) for field in expected.get(key) or ()}
            elif old != new:
                changes[key] = {
                    field: new.get(field) for field in old | new if old.get(field) != new.get(field)
                }
        return changes


@pytest.fixture
def region():
    with fake_region() as home:
        yield Region(home, {"EngineVersion": "17.11"})


def step(action, statement, changes, values=None):
    return action, values or {}, statement, changes


def new_cluster(name, writer, **fields):
    return {f"DBClusters/{name}": fields, f"DBInstances/{writer}": {"DBClusterIdentifier": name}}


def policy(name, target):
    configuration = {
        "TargetValue": target,
        "PredefinedMetricSpecification": ANY,
        "ScaleInCooldown": 300,
        "ScaleOutCooldown": 300,
    }
    return {f"ScalingPolicies/{name}": {"TargetTrackingScalingPolicyConfiguration": configuration}}


def statuses(status):
    return {
        SHOP: {"Status": status},
        WRITER: {"DBInstanceStatus": status},
        READER: {"DBInstanceStatus": status},
    }


MEMBERS = {SHOP: {"DBClusterMembers": ANY}}
RULES = {"SecurityGroups/default": {"IpPermissions": ANY}}
GROUP = "DBClusterParameterGroups/tuned"
COPY = {"DB instance identifier": "copy"}
STEPS = [
    step("reboot?instance=shop-2", "maintenance window stay pending", {}),
    step("reboot?instance=plain", "maintenance window stay pending", {}),
    step(
        "add-reader?cluster=shop",
        "sets the capacity range of the whole cluster, at once",
        {SHOP: MEMBERS[SHOP] | CAPACITY, "DBInstances/third": {"DBInstanceClass": "db.serverless"}},
        SERVERLESS | {"DB instance identifier": "third"},
    ),
    step("failover?instance=third", "third becomes the writer", MEMBERS),
    step(
        "take-snapshot?cluster=shop", "kept until you delete it", {"DBClusterSnapshots/shop-snapshot-1": {}}
    ),
    step(
        "restore-snapshot?snapshot=shop-snapshot-1",
        "Estimated monthly costs",
        new_cluster("copy-cluster", "copy", **CAPACITY, DeletionProtection=False, EngineVersion="17.10")
        | {"DBInstances/copy": {"DBInstanceClass": "db.serverless"}},
        COPY,
    ),
    step(
        "delete-snapshot?snapshot=shop-snapshot-1",
        "not affected",
        {"DBClusterSnapshots/shop-snapshot-1": GONE},
    ),
    step("delete?instance=third", "fails over first", MEMBERS | {"DBInstances/third": GONE}, CONFIRMED),
    step(
        "create-clone?cluster=shop",
        "default parameter groups",
        new_cluster("clone-cluster", "clone", DBClusterParameterGroup="default.aurora-postgresql17")
        | {SHOP: {"CloneGroupId": ANY}},
        {"DB instance identifier": "clone"},
    ),
    step(
        "restore-to-point-in-time?cluster=shop",
        "The original is not changed",
        new_cluster("earlier", "earlier-instance-1"),
        {"DB cluster identifier": "earlier"},
    ),
    step("stop?cluster=shop", "While it is stopped", statuses("stopped"), UNDERSTOOD),
    step("start?cluster=shop", "as they were", statuses("available")),
    step("stop?instance=plain", "While it is stopped", {PLAIN: {"DBInstanceStatus": "stopped"}}, UNDERSTOOD),
    step("start?instance=plain", "as they were", {PLAIN: {"DBInstanceStatus": "available"}}),
    step(
        "create-endpoint?cluster=shop",
        "the instances you choose",
        {SHOP: {"CustomEndpoints": ANY}, "DBClusterEndpoints/reports": {"StaticMembers": ["shop-2"]}},
        {"Endpoint name": "reports", "shop-2": True},
    ),
    step(
        "delete-endpoint?cluster=shop&endpoint_name=reports",
        "The instances remain",
        {SHOP: {"CustomEndpoints": ANY}, "DBClusterEndpoints/reports": GONE},
    ),
    step(
        "auto-scaling?cluster=shop",
        "to all policies",
        policy("shop-readers", 60) | {"ScalableTargets/cluster:shop": {"MinCapacity": 1, "MaxCapacity": 15}},
    ),
    step(
        "auto-scaling?cluster=shop",
        "Add Auto Scaling policy",
        policy("shop-readers-1", 20),
        {"Average connections of Aurora Replicas": True, "Target value": 20},
    ),
    step(
        "delete-auto-scaling?cluster=shop&policy=shop-readers",
        "remain",
        {"ScalingPolicies/shop-readers": GONE},
    ),
    step(
        "delete-auto-scaling?cluster=shop&policy=shop-readers-1",
        "takes the minimum and maximum capacity with it",
        {"ScalingPolicies/shop-readers-1": GONE, "ScalableTargets/cluster:shop": GONE},
    ),
    step("apply-maintenance?cluster=shop&maintenance=db-upgrade&when=next-maintenance", WINDOW, {}),
    step(
        "manage-tags?cluster=shop",
        "tags of shop",
        {SHOP: {"TagList": [{"Key": "team", "Value": "a"}]}},
        {"Key 1": "team", "Value 1": "a"},
    ),
    step("get-token?cluster=shop", "valid for 15 minutes", {}),
    step(
        "add-inbound-rule?cluster=shop&group=default",
        "security group default",
        RULES,
        {"Source": "10.1.0.0/16", "Port": 6000},
    ),
    step("remove-inbound-rule?cluster=shop&group=default&rule=TCP 6000 10.1.0.0/16", "10.1.0.0/16", RULES),
    step(
        "create-parameter-group",
        "attach it with Modify",
        {GROUP: {"Parameters": {}}},
        {"Parameter group name": "tuned", "Description": "a"},
    ),
    step(
        "edit-parameter?kind=cluster&group=tuned&parameter=work_mem",
        "instances that use this group",
        {GROUP: {"Parameters": {"work_mem": ANY}}},
        {"Value": 8192},
    ),
    step("delete-parameter-group?kind=cluster&group=tuned", "Delete tuned?", {GROUP: GONE}),
    step(
        "create-read-replica?instance=plain",
        "its own copy",
        {PLAIN: {"ReadReplicaDBInstanceIdentifiers": ["plain-replica-1"]}, "DBInstances/plain-replica-1": {}},
    ),
    step(
        "promote?instance=plain-replica-1",
        "stops replicating",
        {PLAIN: {"ReadReplicaDBInstanceIdentifiers": []}, "DBInstances/plain-replica-1": ANY},
    ),
    step(
        "create-database",
        "also creates its IAM role and its secret",
        new_cluster("database-1", "database-1-instance-1", DeletionProtection=False)
        | {"DBProxies/database-1-proxy": {}, "Roles/database-1-proxy-role": {}}
        | {"SecretList/database-1-proxy-login": {}},
        {"Dev/Test": True, "Create an RDS Proxy": True} | LOGIN,
    ),
    step(
        "delete-proxy?proxy=database-1-proxy", "role remain", {"DBProxies/database-1-proxy": GONE}, CONFIRMED
    ),
    step("delete-subnet-group?group=spare", "Delete spare?", {"DBSubnetGroups/spare": GONE}),
]
SECONDARY = {"eu-west-1 DBClusters/shop-eu-west-1": {}, "eu-west-1 DBInstances/shop-eu-west-1-instance-1": {}}
GLOBAL = ("GlobalClusters/shop-global", "eu-west-1 GlobalClusters/shop-global")
LIVE_STEPS = [
    step(
        "query?cluster=shop",
        "stored in Secrets Manager",
        {"SecretList/rds-db-credentials/shop/teacher": {}},
        {"Enter database password": PASSWORD},
    ),
    step(
        "create-aurora-replica?instance=plain",
        "follows plain",
        new_cluster("follower", "follower-instance-1") | {PLAIN: {"ReadReplicaDBClusterIdentifiers": ANY}},
        {"DB cluster identifier": "follower"},
    ),
    step(
        "promote?cluster=follower",
        "stops replicating",
        {"DBClusters/follower": ANY, PLAIN: {"ReadReplicaDBClusterIdentifiers": ANY}},
    ),
    step(
        "delete?instance=follower-instance-1",
        "only the instance",
        {"DBClusters/follower": ANY, "DBInstances/follower-instance-1": GONE},
        CONFIRMED,
    ),
    step(
        "delete?cluster=follower",
        "Lets you restore",
        {
            "DBClusters/follower": GONE,
            "DBClusterSnapshots/follower-final-snapshot": {},
            "DBClusterAutomatedBackups/follower": {},
        },
        {"Retain automated backups": True} | CONFIRMED,
    ),
    step("delete-backup?backup=RETAINED", "backup of follower", {"DBClusterAutomatedBackups/follower": GONE}),
    step(
        "add-region?cluster=shop",
        "replicates from shop",
        SECONDARY | {key: {} for key in GLOBAL} | {SHOP: {"GlobalClusterIdentifier": "shop-global"}},
    ),
    step(
        "switch-over?global=shop-global",
        "becomes the primary",
        {key: {"GlobalClusterMembers": ANY} for key in GLOBAL}
        | {key: {"DBClusterMembers": ANY} for key in (SHOP, "eu-west-1 DBClusters/shop-eu-west-1")},
    ),
    step(
        "remove-from-global?cluster=shop",
        "independent cluster",
        {key: {"GlobalClusterMembers": ANY} for key in GLOBAL}
        | {SHOP: {"GlobalClusterIdentifier": None, "DBClusterMembers": ANY}},
    ),
]


def test_every_form_is_compared() -> None:
    assert {action.partition("?")[0] for action, *_ in STEPS + LIVE_STEPS} | {"modify"} == set(ACTIONS)


def test_each_form_does_what_it_says_and_leaves_pending_changes_alone(region, subtests) -> None:
    subnets = region.rds.describe_db_subnet_groups()["DBSubnetGroups"][0]["Subnets"]
    region.rds.create_db_subnet_group(
        DBSubnetGroupName="spare",
        DBSubnetGroupDescription="Unused",
        SubnetIds=[subnet["SubnetIdentifier"] for subnet in subnets],
    )
    region.state = region.describe()
    for action, *rest in STEPS:
        with subtests.test(action):
            region.check(action, *rest)


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_so_do_the_forms_that_need_real_servers(subtests) -> None:
    with real_region() as home:
        region = Region(home, {"NewDBClusterIdentifier": "store"}, ("eu-west-1",))
        for action, *rest in LIVE_STEPS:
            backups = region.rds.describe_db_cluster_automated_backups()["DBClusterAutomatedBackups"]
            retained = "".join(
                item["DbClusterResourceId"] for item in backups if item["Status"] == "retained"
            )
            with subtests.test(action):
                region.check(action.replace("RETAINED", retained), *rest)


CLUSTER_SETTINGS = {
    "DB cluster identifier": ("DBClusterIdentifier", "store"),
    "Engine version": ("EngineVersion", "17.11"),
    "Database port": ("Port", None),
    "IAM database authentication": ("IAMDatabaseAuthenticationEnabled", True),
    "Enable the RDS Data API": ("HttpEndpointEnabled", False),
    "Retention period (days)": ("BackupRetentionPeriod", 9),
    "Copy tags to snapshots": ("CopyTagsToSnapshot", True),
    "Enable deletion protection": ("DeletionProtection", True),
}
INSTANCE_SETTINGS = {
    "DB instance identifier": ("DBInstanceIdentifier", "renamed"),
    "DB instance class": ("DBInstanceClass", "db.r6g.2xlarge"),
    "Enable Performance Insights": ("PerformanceInsightsEnabled", True),
    "Enable auto minor version upgrade": ("AutoMinorVersionUpgrade", False),
}
RDS_SETTINGS = INSTANCE_SETTINGS | {
    "Allocated storage (GiB)": ("AllocatedStorage", 40),
    "Multi-AZ deployment": ("MultiAZ", True),
    "Retention period (days)": ("BackupRetentionPeriod", 0),
    "Enable deletion protection": ("DeletionProtection", True),
}
PENDING_LABELS = ("Engine version", "DB instance class")
"""The test doesn't enter these, since they are pending already."""


@pytest.mark.parametrize("is_immediate", [False, True], ids=["window", "immediately"])
def test_each_row_of_modify_takes_effect_when_it_says(region, is_immediate) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        unused_port = listener.getsockname()[1]
    for key, query, settings in (
        (READER, "instance=shop-2", INSTANCE_SETTINGS),
        (PLAIN, "instance=plain", RDS_SETTINGS),
        (SHOP, "cluster=shop", dict(CLUSTER_SETTINGS)),
    ):
        values = {label: value for label, (_, value) in settings.items() if label not in PENDING_LABELS}
        if key == PLAIN:
            values["DB instance identifier"] = "other"
        if key == SHOP:
            if is_immediate:  # fake servers can't be upgraded, so another change is pending instead
                region.rds.modify_db_cluster(
                    DBClusterIdentifier="shop", EngineVersion="17.10", NewDBClusterIdentifier="store"
                )
                del settings["Engine version"], values["DB cluster identifier"]
            values["Database port"] = unused_port
        summary = region.console.get(f"actions/modify?{query}").fill(values).press()
        summary = summary.fill({"Apply immediately": True} if is_immediate else {})
        timing = {row[0].removesuffix(" (pending)"): row[3] for row in summary.rows("#summary")}
        assert timing.keys() == settings.keys()
        summary.submit()
        before, region.state = region.state, region.describe()
        new_keys = {READER: "DBInstances/renamed", PLAIN: "DBInstances/other", SHOP: "DBClusters/store"}
        after = region.state[new_keys[key] if is_immediate else key]
        for label, (field, default) in settings.items():
            value = values.get(label, default)
            assert before[key].get(field) != value, label
            assert timing[label].startswith(("At once.", LATER))
            expected = (value, None) if timing[label].startswith("At once.") else (before[key][field], value)
            assert (after[field], after.get("PendingModifiedValues", {}).get(field)) == expected, label
        for other in before.keys() - {key}:
            assert region.state[other].get("PendingModifiedValues") == before[other].get(
                "PendingModifiedValues"
            )


def test_serverless_class_for_the_window_sets_only_the_capacity_range_now(region) -> None:
    summary = region.console.get("actions/modify?instance=shop-1").fill(SERVERLESS).press()
    assert [(*row[:3], row[3].partition(".")[0] + ".") for row in summary.rows("#summary")] == [
        ("DB instance class", "db.r6g.large", "Serverless v2", LATER),
        ("Minimum capacity (ACUs)", "–", "0.5", "At once."),
        ("Maximum capacity (ACUs)", "–", "16", "At once."),
    ]
    summary.submit()
    changes = {SHOP: CAPACITY, WRITER: {"PendingModifiedValues": {"DBInstanceClass": "db.serverless"}}}
    assert region.take_changes(changes) == changes


def test_scheduled_class_shows_in_the_banner_and_the_list(region) -> None:
    result = region.console.act("modify?instance=shop-1", {"DB instance class": "db.r6g.xlarge"})
    assert result.text(".banner p") == (
        f"Saved the changes to shop-1. DB instance class waits for the next maintenance window ({WINDOW} UTC)."
    )
    rows = {row[1]: (row[2], row[-1]) for row in result.next_page().rows("#tree")}
    assert rows["shop-1"] == ("Available Pending: DBInstanceClass db.r6g.xlarge", "next window")
    assert rows["shop"] == ("Available Pending: EngineVersion 17.11", "next window")


def test_new_parameter_group_is_said_to_wait_for_a_reboot_until_there_was_one(region) -> None:
    console = region.console
    edit = "actions/edit-parameter?kind=cluster&group=tuned&parameter=work_mem"
    console.act("create-parameter-group", {"Parameter group name": "tuned", "Description": "a"})
    result = console.act("modify?cluster=shop", {"DB cluster parameter group": "tuned"})
    assert "DB cluster parameter group waits for a reboot." in result.text(".banner p")
    eventually(lambda: "Pending a reboot: shop-1, shop-2." in console.get(edit).text(), "the form says so")
    assert "at once" not in console.get(edit).submit({"Value": 8192}).text(".banner p")
    assert console.get("databases").text("#tree").count("Pending: reboot") == 2
    for name in ("shop-1", "shop-2"):
        console.act(f"reboot?instance={name}")
    eventually(lambda: "at once" in console.get(edit).text(), "the group is in effect")
