"""Tests of the tabs of a database's page."""

import pytest

from aurora_lab.console.pages.tabs import TABS
from aurora_lab.emulator.client import client
from support.console.account import CAPACITY, EARLIEST, GATEWAY, LATEST, MANAGED_PASSWORD, arn
from support.console_client import ConsoleClient
from support.fakes.region import FakeRegion
from support.fakes.script import patch_everywhere

pytestmark = pytest.mark.extended


def test_every_tab_opens_for_every_kind_of_database(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop")
    fake_lab.create_rds_instance()
    console_client.act("create-database?method=express")
    for path in (
        "clusters/shop",
        "instances/shop-1",
        "instances/pg",
        "clusters/database-1",
        "instances/database-1-instance-1",
    ):
        for name, tab in TABS.items():
            assert console_client.get(f"{path}?tab={name}").text(".tabs [aria-current]") == tab.label


def test_cluster_shows_its_endpoints_a_psql_line_and_its_events(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop", DatabaseName="orders")
    cluster, page = fake_lab.describe_cluster("shop"), console_client.get("clusters/shop")
    assert [(row[0], row[2]) for row in page.rows("#endpoints")] == [
        (cluster["Endpoint"], "Writer"),
        (cluster["ReaderEndpoint"], "Reader"),
    ]
    login = f"-p {cluster['Port']} -U {cluster['MasterUsername']} -d orders"
    assert page.text("#connect-command") == f"psql -h {cluster['Endpoint']} {login}"
    assert page.follow("Logs & events").rows("#events")[-1][1] == "DB cluster created."
    assert page.follow("Configuration").facts()["Resource ID"] == cluster["DbClusterResourceId"]


@pytest.fixture
def console(canned_console, monkeypatch):
    account = canned_console.account
    shop = account.add_cluster(
        **CAPACITY,
        **MANAGED_PASSWORD,
        DatabaseName="orders",
        StorageType="aurora-iopt1",
        StorageEncrypted=True,
        KmsKeyId="alias/mine",
        HttpEndpointEnabled=True,
        ClusterCreateTime=EARLIEST,
        EngineLifecycleSupport="open-source-rds-extended-support-disabled",
        DatabaseInsightsMode="advanced",
        PerformanceInsightsEnabled=True,
        MonitoringInterval=60,
        EnabledCloudwatchLogsExports=["instance", "postgresql"],
        AutoMinorVersionUpgrade=True,
        PendingModifiedValues={"BackupRetentionPeriod": 9},
        TagList=[{"Key": "team", "Value": "a"}, {"Key": "bare"}],
        VpcSecurityGroups=[{"VpcSecurityGroupId": f"sg-{name}"} for name in ("lost", "web", "default")],
    )
    shop["DBClusterMembers"][0]["DBClusterParameterGroupStatus"] = "pending-reboot"
    account.instance("shop-1")["DBInstanceClass"] = "db.serverless"
    account.add_cluster("express", 1, **GATEWAY, StorageEncryptionType="sse-rds")
    account.add_cluster("school", 0, Engine="aurora-mysql", DatabaseName="grades")
    pg = account.add_instance(
        DBName="sales",
        MultiAZ=True,
        SecondaryAvailabilityZone="us-west-2b",
        InstanceCreateTime=LATEST,
        CACertificateIdentifier="rds-ca-rsa2048-g1",
    )
    del account.add_instance("new")["Endpoint"]
    account.add_global("world", account.add_cluster("west", 0), account.add_cluster("east", 0, "eu-west-1"))
    account.add_snapshot("friday", shop)
    account.add_snapshot("not-shops", shop | {"DBClusterIdentifier": "other"})
    account.add_snapshot("nightly", pg, "automated")
    endpoint = {"DBClusterIdentifier": "shop", "Status": "available"}
    custom = {"DBClusterEndpointIdentifier": "reports", "CustomEndpointType": "READER"}
    metric = {"PredefinedMetricSpecification": {"PredefinedMetricType": "RDSReaderAverageCPUUtilization"}}
    actions = [
        {"Action": "db-upgrade", "Description": "A new minor version", "ForcedApplyDate": LATEST},
        {"Action": "os-upgrade", "OptInStatus": "next-maintenance"},
        {"Action": "system-update", "OptInStatus": "immediate"},
        {"Action": "ca-certificate-rotation"},
    ]
    account.listings |= {
        "describe_db_cluster_endpoints": [
            endpoint | {"Endpoint": "shop.cluster.test", "EndpointType": "WRITER"},
            endpoint | {"Endpoint": "reports.test", "EndpointType": "CUSTOM"} | custom,
        ],
        "describe_events": [
            {"SourceType": kind, "SourceIdentifier": name, "Date": LATEST, "Message": f"About {kind} {name}."}
            for kind in ("db-cluster", "db-instance")
            for name in ("shop", "pg")
        ],
        "describe_db_log_files": [
            {
                "DBInstanceIdentifier": name,
                "LogFileName": f"error/{size}",
                "LastWritten": size * 10**6,
                "Size": size,
            }
            for name, size in (("pg", 1_234_567), ("pg", 1_700_000), ("shop-1", 1))
        ],
        "describe_scaling_policies": [
            {"PolicyName": name, "TargetTrackingScalingPolicyConfiguration": {"TargetValue": 42.5, **fields}}
            for name, fields in (("cpu", metric), ("custom", {}))
        ],
        "describe_scalable_targets": [{"MinCapacity": 2, "MaxCapacity": 4}],
        "describe_pending_maintenance_actions": [
            {"ResourceIdentifier": arn("cluster", "shop"), "PendingMaintenanceActionDetails": actions}
        ],
    }
    reasons = {
        "us-west-2": {"shop-1": "No rule for shop.", "shop-2": "No rule for shop.", "pg": "No rule for pg."}
    }
    patch_everywhere(
        monkeypatch, client, read_lab_api=lambda _info, _route, region: {"instances": reasons[region]}
    )
    return canned_console


@pytest.mark.parametrize(
    "url",
    [
        *(
            f"{path}?tab={tab}"
            for path in ("clusters/shop", "instances/pg")
            for tab in TABS
            if tab != "monitoring"
        ),
        "clusters/shop/security-groups",
        "instances/pg/security-groups",
        "instances/shop-1?tab=configuration",
        "instances/shop-2?tab=configuration",
        "instances/shop-1?tab=maintenance",
        "clusters/express",
        "clusters/express?tab=configuration",
        "clusters/school",
        "instances/new",
        "global-databases/world",
    ],
)
def test_panels(console, assert_expected, url: str) -> None:
    assert_expected(console.panels(url))


def test_events_go_back_as_far_as_the_api_keeps_them(console) -> None:
    console.get("clusters/shop?tab=logs")
    assert dict(console.account.calls)["describe_events"]["Duration"] == 20160


def test_unknown_tab_is_not_found(console) -> None:
    page = console.get("global-databases/world?tab=tags")
    assert (page.status, page.error) == (404, "This page has no tab tags.")
