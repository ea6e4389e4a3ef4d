"""Tests each action on canned API responses: its form, the calls that it makes, and what it refuses or rolls back."""

import pytest

from aurora_lab.console.actions.registry import ACTIONS, build_menu
from aurora_lab.console.databases import load_databases, walk
from aurora_lab.console.errors import ConsoleError
from support.console.account import CAPACITY, GATEWAY, MANAGED_PASSWORD, PRIVATE_SUBNETS, arn
from support.console_client import CONFIRMED, LOGIN, PASSWORD

VPC = "Virtual private cloud (VPC)"
NEW_GROUP = {"VPC security group (firewall)": "+new", "New VPC security group name": "mine"}
NEW_VPC = {VPC: "+new", "New VPC security group name": "mine"}
DEV = {"Templates": "dev"}
PROXY = {"Create an RDS Proxy": True}
COPY = {"DB instance identifier": "Copy"}
CLUSTER_COPY = {"DB cluster identifier": "Copy"}
NOW = {"When to apply modifications": True}
SERVERLESS = {"DB instance class": "db.serverless"}
MONITORED = {"Enable Enhanced Monitoring": True}
CUSTOM_TIME = {"Point in time": "custom", "Date and time": ["2026-03-02T10:15:00", "+02:00"]}
NEW_LOGIN = {"Database username": "", "Enter database password": PASSWORD}
UNDERSTOOD = {"I understand that it starts again by itself after 7 days": True}
WORK_MEM = "edit-parameter?kind=cluster&group=tuned-cluster&parameter=work_mem"
BUFFERS = "edit-parameter?kind=instance&group=tuned&parameter=shared_buffers"
REMOVE_RULE = "remove-inbound-rule?cluster=shop&group=web&rule="


@pytest.fixture
def console(canned_console):
    account = canned_console.account
    shop = account.add_cluster("shop", TagList=[{"Key": "team", "Value": "a"}, {"Key": "old", "Value": "b"}])
    account.add_cluster(
        "tuned",
        1,
        **CAPACITY,
        **MANAGED_PASSWORD,
        StorageType="aurora-iopt1",
        StorageEncrypted=True,
        HttpEndpointEnabled=True,
        DatabaseName="orders",
        DatabaseInsightsMode="advanced",
        MonitoringInterval=60,
        AutoMinorVersionUpgrade=True,
        EnabledCloudwatchLogsExports=["instance"],
        DBSubnetGroup="private",
        VpcSecurityGroups=[{"VpcSecurityGroupId": "sg-other"}],
    )
    account.instance("tuned-1").update(DBInstanceClass="db.serverless", DBSubnetGroup=PRIVATE_SUBNETS)
    account.add_cluster("express", 1, **GATEWAY)
    account.add_cluster("school", 0, Engine="aurora-mysql", Status="stopped")
    account.add_cluster("follower", 1, ReplicationSourceIdentifier=arn("db", "pg"))
    pg = account.add_instance("pg", MultiAZ=True, PerformanceInsightsEnabled=True, MonitoringInterval=60)
    account.add_instance("pg-replica-1", ReadReplicaSourceDBInstanceIdentifier="pg")
    del account.add_instance("new", DBInstanceStatus="creating", LatestRestorableTime=None)["Endpoint"]
    account.add_global("world", account.add_cluster("west", 1), account.add_cluster("east", 1, "eu-west-1"))
    account.add_global("lonely", account.add_cluster("only", 1))
    account.add_global("empty")
    account.add_global(
        "dark", {"DBClusterArn": arn("cluster", "gone", "us-east-2")}, account.add_cluster("left", 0)
    )
    account.add_snapshot("shop-snapshot-1", shop)
    account.add_snapshot("pg-snapshot-1", pg)
    for cluster, resource_id in (("other", "cluster-A"), ("gone", "cluster-B"), ("gone", "cluster-C")):
        account.add_backup(cluster, resource_id)
    account.listings["list_secrets"] = [{"Name": "rds-db-credentials/shop/ann"}, {"Name": "other"}]
    account.answers["get_secret_value"] = {"SecretString": "the previous login"}
    account.listings["describe_db_cluster_parameters"] = [
        {"ParameterName": "jit", "ApplyType": "static"},
        {
            "ParameterName": "work_mem",
            "ParameterValue": "4096",
            "AllowedValues": "64-9999",
            "ApplyType": "dynamic",
            "Description": "Memory for a sort.",
        },
    ]
    account.listings["describe_db_parameters"] = [{"ParameterName": "shared_buffers", "ApplyType": "static"}]
    configuration = {
        "PredefinedMetricSpecification": {"PredefinedMetricType": "RDSReaderAverageDatabaseConnections"},
        "TargetValue": 12.5,
        "ScaleInCooldown": 100,
        "ScaleOutCooldown": 200,
    }
    account.listings["describe_scaling_policies"] = [
        {
            "ResourceId": "cluster:tuned",
            "PolicyName": "busy",
            "TargetTrackingScalingPolicyConfiguration": configuration,
        }
    ]
    account.answers["describe_scalable_targets"] = lambda ResourceIds, ServiceNamespace: {
        "ScalableTargets": [{"MinCapacity": 2, "MaxCapacity": 4}]
        * ((ServiceNamespace, ResourceIds) == ("rds", ["cluster:tuned"]))
    }
    return canned_console


def case(action, values=None, *more, note=""):
    return pytest.param(action, values or {}, *more, id=f"{action} {note}".strip())


SUBMISSIONS = [
    case("create-database", LOGIN),
    case(
        "create-database", DEV | NEW_VPC | LOGIN | PROXY | {"Public access": True}, note="new VPC and proxy"
    ),
    case(
        "create-database",
        DEV
        | {
            "Cluster scalability type": "serverless",
            "Credentials management": "secret",
            VPC: "vpc-other",
            "Database port": 6000,
            "Enable the RDS Data API": True,
            "IAM database authentication": True,
            "Enable RDS Extended Support": True,
            "Key 1": "team",
            "Value 1": "a",
            "Log exports": ["postgresql"],
            "Initial database name": "orders",
            "DB cluster parameter group": "tuned-cluster",
            "Encryption key": "alias/mine",
            "Maintenance window": "mon:01:00-mon:01:30",
        }
        | PROXY,
        note="serverless",
    ),
    case(
        "create-database",
        {"Engine type": "aurora-mysql", "Enable Backtrack": True, "DB subnet group": "+new"}
        | DEV
        | NEW_GROUP
        | LOGIN,
        note="MySQL",
    ),
    case(
        "create-database",
        {
            "Engine type": "postgres",
            "Allocated storage (GiB)": 50,
            "Auto generate a password": True,
            "Initial database name": "orders",
        }
        | PROXY,
        note="RDS",
    ),
    case("create-database?method=easy", {"Engine type": "postgres", "DB instance size": "dev"} | LOGIN),
    case("create-database?method=express"),
    case(
        "create-database?method=express",
        {"Maximum capacity (ACUs)": 2.5, "Network access type": "vpc"} | NEW_GROUP,
        note="VPC",
    ),
    case(
        "modify?cluster=shop",
        {
            "DB cluster identifier": "store",
            "Engine version": "18.1",
            "Auto generate a password": True,
            "Security groups": ["default", "web"],
            "Database port": 6000,
            "IAM database authentication": True,
            "Enable the RDS Data API": True,
            "Database Insights": "advanced",
            "Log exports": ["postgresql"],
            "Retention period (days)": 9,
            "Backup window (UTC)": "02:00-02:30",
            "Copy tags to snapshots": True,
            "Enable auto minor version upgrade": True,
            "Maintenance window (UTC)": "mon:01:00-mon:01:30",
        }
        | MONITORED
        | NOW,
    ),
    case(
        "modify?cluster=tuned",
        {
            "DB cluster identifier": "later",
            "Engine version": "17.10",
            "Minimum capacity (ACUs)": 0,
            "Enable the RDS Data API": False,
            "Enable Enhanced Monitoring": False,
            "Log exports": ["postgresql"],
        },
    ),
    case("modify?cluster=express", {"Enable deletion protection": True}),
    case("modify?instance=shop-1", SERVERLESS | {"Failover priority": 15, "Public access": False}),
    case("modify?instance=tuned-1", {"DB instance identifier": "renamed"} | NOW),
    case(
        "modify?instance=pg",
        {
            "Security groups": ["web"],
            "Database port": 6000,
            "Allocated storage (GiB)": 40,
            "Multi-AZ deployment": False,
            "Enable Performance Insights": False,
        },
    ),
    case("modify?instance=pg-replica-1", {"DB instance class": "db.t4g.medium"}),
    case("add-reader?cluster=shop", SERVERLESS | MONITORED | {"Availability Zone": "us-west-2c"}),
    case("add-reader?cluster=tuned"),
    case("add-reader?cluster=express"),
    case("failover?instance=shop-1"),
    case("failover?instance=shop-2"),
    case("reboot?instance=shop-1"),
    case("reboot?instance=pg", {"Reboot with failover": True}),
    case("stop?cluster=shop", UNDERSTOOD),
    case("stop?instance=pg", UNDERSTOOD),
    case("start?cluster=shop"),
    case("start?instance=pg"),
    case("create-read-replica?instance=pg"),
    case("create-aurora-replica?instance=pg", CLUSTER_COPY | NEW_GROUP),
    case("promote?cluster=follower"),
    case("promote?instance=pg-replica-1"),
    case("delete?global=empty", CONFIRMED),
    case("delete?cluster=school", {"Retain automated backups": True} | CONFIRMED),
    case("delete?instance=pg", {"Create final snapshot?": False} | CONFIRMED),
    case("delete?instance=pg-replica-1", CONFIRMED),
    case("delete?instance=shop-2", CONFIRMED),
    case("delete?instance=tuned-1", CONFIRMED),
    case("create-clone?cluster=shop", COPY | NEW_GROUP),
    case("create-clone?cluster=tuned", COPY),
    case("create-clone?cluster=express", COPY),
    case("take-snapshot?cluster=shop"),
    case("take-snapshot?instance=pg"),
    case("take-snapshot"),
    case("restore-snapshot?snapshot=shop-snapshot-1", COPY | {"Engine version": "17.10"}),
    case("restore-snapshot?snapshot=pg-snapshot-1&kind=instance", COPY | {"Create a standby instance": True}),
    case("delete-snapshot?snapshot=shop-snapshot-1"),
    case("delete-snapshot?snapshot=pg-snapshot-1&kind=instance"),
    case("restore-to-point-in-time?cluster=shop", CLUSTER_COPY | CUSTOM_TIME),
    case("restore-to-point-in-time?instance=pg", COPY | CUSTOM_TIME),
    case("restore-to-point-in-time?backup=cluster-C", CLUSTER_COPY),
    case("delete-backup?backup=cluster-C"),
    case("add-region?cluster=tuned"),
    case("add-region?global=world"),
    case("switch-over?global=world"),
    case("switch-over?global=world", {"Type of change": "failover"}, note="failover"),
    case("remove-from-global?cluster=west"),
    case("auto-scaling?cluster=shop"),
    case("auto-scaling?cluster=tuned&policy=busy", {"Target value": 7.5}),
    case("delete-auto-scaling?cluster=shop&policy=last"),
    case("delete-auto-scaling?cluster=tuned&policy=other"),
    case("create-endpoint?cluster=shop", {"Endpoint name": "reports", "Endpoint members": ["shop-1"]}),
    case(
        "create-endpoint?cluster=shop",
        {
            "Endpoint name": "reports",
            "Endpoint members": ["shop-1"],
            "Attach future instances added to this cluster": True,
        },
        note="future",
    ),
    case("delete-endpoint?cluster=shop&endpoint_name=reports"),
    case("apply-maintenance?cluster=shop&maintenance=db-upgrade"),
    case("apply-maintenance?instance=pg&maintenance=system-update&when=next-maintenance"),
    case("manage-tags?cluster=shop", {"Value 1": "c", "Key 2": ""}),
    case("manage-tags?instance=pg"),
    case("get-token?cluster=shop"),
    case("get-token?instance=pg"),
    case("add-inbound-rule?cluster=tuned&group=default"),
    case("add-inbound-rule?instance=new&group=web", {"Source": "10.0.0.0/8"}),
    case(f"{REMOVE_RULE}TCP 5432 sg-default"),
    case(f"{REMOVE_RULE}TCP 5432 sg-web"),
    case("remove-inbound-rule?instance=pg&group=web&rule=UDP 1–9 ::/0"),
    case("create-parameter-group", {"Parameter group name": "Mine", "Description": "a"}),
    case(
        "create-parameter-group",
        {"Parameter group name": "Mine", "Description": "a", "Engine type": "postgres"},
        note="RDS",
    ),
    case("delete-parameter-group?kind=cluster&group=tuned-cluster"),
    case(WORK_MEM, {"Value": ""}),
    case(BUFFERS, {"Value": "1024"}),
    case("delete-subnet-group?group=private"),
    case("delete-proxy?proxy=pool", CONFIRMED),
    case("query"),
    case("query?cluster=shop"),
    case("query?cluster=shop", NEW_LOGIN | {"Enter database username": "ann"}, note="new password"),
    case("query?cluster=school", NEW_LOGIN),
    case("query?cluster=tuned", NEW_LOGIN, note="login beside the managed one"),
]


def test_every_action_is_submitted() -> None:
    assert {item.values[0].partition("?")[0] for item in SUBMISSIONS} == set(ACTIONS)


@pytest.mark.parametrize(("action", "values"), SUBMISSIONS)
def test_form_and_calls(console, assert_expected, action, values) -> None:
    assert_expected(console.transcript(action, values))


@pytest.mark.parametrize(
    ("action", "values", "refused"),
    [
        case("create-database", NEW_VPC | LOGIN | {"Public access": True}, "create_db_instance"),
        case("create-database", DEV | LOGIN | PROXY, "create_db_proxy", note="proxy"),
        case("create-clone?cluster=shop", COPY | NEW_GROUP, "create_db_instance"),
        case("add-reader?cluster=shop", MONITORED, "create_db_instance"),
        case("add-region?cluster=shop", {}, "create_db_cluster"),
        case("auto-scaling?cluster=shop", {}, "put_scaling_policy"),
        case("auto-scaling?cluster=tuned", {"Maximum capacity": 9}, "put_scaling_policy"),
        case("query?cluster=shop", NEW_LOGIN, "execute_statement"),
        case(
            "query?cluster=shop",
            NEW_LOGIN | {"Enter database username": "ann"},
            "execute_statement",
            note="known",
        ),
    ],
)
def test_refused_call_rolls_back_the_earlier_ones(console, assert_expected, action, values, refused) -> None:
    assert_expected(console.rollback(action, values, refused))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("action", "values", "message"),
    [
        ("create-database", LOGIN | {VPC: "+new"}, "New VPC security group name: Enter a name"),
        ("create-database", LOGIN | {"Existing VPC security groups": []}, "groups: Choose at least one"),
        (
            "create-database",
            {"Master password": PASSWORD},
            "Confirm master password: The two passwords differ",
        ),
        ("modify?cluster=shop", {}, "You haven't changed anything"),
        ("modify?cluster=shop", NOW, "You haven't changed anything"),
        ("modify?cluster=shop", {"Backup window (UTC)": ""}, "Backup window (UTC): Enter a value"),
        ("modify?cluster=shop", {"Security groups": []}, "Security groups: Choose at least one"),
        ("modify?cluster=shop", {"Database port": 1.5}, "Database port: Enter a whole number"),
        ("modify?cluster=east", {}, "There is no DB cluster east in us-west-2"),
        ("modify", {}, "The address lacks `cluster`"),
        ("add-reader?cluster=school", {}, "can't add an instance to a cluster that has none"),
        ("failover?instance=pg", {}, "pg is not in a cluster"),
        ("stop?cluster=shop", {}, "Select this to continue"),
        ("delete-proxy?proxy=pool", {}, "Type the words delete me"),
        ("create-clone?cluster=shop", {}, "DB instance identifier: Enter a name"),
        ("restore-snapshot?snapshot=lost", {}, "There is no snapshot lost"),
        ("delete-backup?backup=lost", {}, "There is no automated backup lost"),
        ("restore-to-point-in-time?instance=new", {}, "no automated backup yet"),
        (
            "restore-to-point-in-time?instance=pg",
            CUSTOM_TIME | {"Date and time": "2026-03-02"},
            "Enter a date and",
        ),
        ("add-region?global=empty", {}, "empty has no available primary cluster"),
        ("add-region?global=dark", {}, "dark has no available primary cluster"),
        ("switch-over?global=lonely", {}, "lonely has no secondary cluster"),
        ("remove-from-global?cluster=shop", {}, "shop doesn't belong to a global database"),
        ("auto-scaling?cluster=shop&policy=busy", {}, "shop has no auto scaling policy busy"),
        ("auto-scaling?cluster=tuned", {"Policy name": "busy"}, "has a policy with this name"),
        ("manage-tags?cluster=shop", {"Key 3": "team"}, "Key 3: Another tag has this key"),
        ("create-endpoint?cluster=shop", {}, "Endpoint members: Choose at least one"),
        ("manage-tags?instance=pg", {"Value 1": "a"}, "Key 1: Enter a key for the value"),
        ("get-token?instance=new", {}, "new has no endpoint yet"),
        (f"{REMOVE_RULE}TCP 1 sg-web", {}, "web has no such rule"),
        ("remove-inbound-rule?cluster=shop&group=lost&rule=a", {}, "lost has no such rule"),
        ("edit-parameter?kind=cluster&group=a&parameter=b", {}, "a has no parameter b"),
        ("delete-parameter-group?kind=proxy&group=a", {}, "either cluster or instance"),
    ],
)
def test_refused_form_changes_nothing(console, action, values, message) -> None:
    with pytest.raises(ConsoleError) as caught:
        console.submit(action, values)
    assert message in str(caught.value)
    assert console.account.changes == []


@pytest.mark.parametrize("action", ["take-snapshot", "query"])
def test_action_that_offers_databases_says_that_there_is_none(canned_console, action) -> None:
    with pytest.raises(ConsoleError, match=r"(no database|none) in us-west-2"):
        canned_console.form(action)


@pytest.mark.parametrize(
    ("operation", "leftover"),
    [
        ("describe_db_proxies", {"DBProxyName": "database-1-proxy"}),
        ("list_roles", {"RoleName": "database-1-proxy-role"}),
        ("list_secrets", {"Name": "database-1-proxy-login", "IncludePlannedDeletion": True}),
    ],
)
def test_new_proxy_avoids_the_names_that_an_earlier_one_has_left(canned_console, operation, leftover) -> None:
    canned_console.account.listings[operation].append(leftover)
    canned_console.submit("create-database", DEV | LOGIN | PROXY)
    assert dict(canned_console.account.changes)["create_db_proxy"]["DBProxyName"] == "database-1-proxy-1"


def test_maintenance_form_names_the_upgrade_that_it_replaces(console) -> None:
    console.account.add_cluster("busy", PendingModifiedValues={"EngineVersion": "18.1"})
    transcript = console.transcript("apply-maintenance?cluster=busy&maintenance=db-upgrade")
    assert "Warning: This replaces the pending upgrade to 18.1." in transcript


def test_major_upgrade_lists_the_parameter_group_that_comes_with_it(console) -> None:
    label, current, new, when = console.form("modify?cluster=shop", {"Engine version": "18.1"}).summary[1]
    assert (label, current, new) == (
        "DB cluster parameter group",
        "tuned-cluster",
        "default.aurora-postgresql18",
    )
    assert when.startswith("In the next maintenance window")


def test_existing_monitoring_role_is_reused(console) -> None:
    role = "arn:aws:iam::123456789012:role/existing"
    console.account.answers["get_role"] = {"Role": {"Arn": role}}
    console.submit("add-reader?cluster=shop", MONITORED)
    ((_, params),) = console.account.changes
    assert params["MonitoringRoleArn"] == role


def test_generated_password_is_the_one_that_was_set(console) -> None:
    outcome = console.submit("modify?cluster=shop", {"Auto generate a password": True})
    password = dict(console.account.changes)["modify_db_cluster"]["MasterUserPassword"]
    assert outcome.credentials == {"username": "teacher", "password": password}
    assert (len(password), password.isalnum()) == (20, True)


@pytest.mark.parametrize(
    ("target", "address"), [("cluster=shop", "shop.cluster.test:5433"), ("instance=pg", "pg.test:5434")]
)
def test_token_is_for_the_endpoint_and_its_port(console, target, address) -> None:
    assert console.submit(f"get-token?{target}").credentials["token"].startswith(f"{address}/?Action=connect")


def test_tree_and_menus(console, assert_expected) -> None:
    lines = []
    for row in walk(load_databases(console.aws)):
        lines.append(
            f"{'  ' * row.depth}{row}: {row.role}, {row.status}, {row.engine}, {row.location}, {row.size}"
        )
        items = (
            f"{item.label}={item.action}" + f" ({item.obstacle})" * bool(item.obstacle)
            for item in build_menu(row)
        )
        lines.append(f"{'  ' * row.depth}> {', '.join(items)}")
    assert_expected("\n".join(lines))
