"""Every field of the lab API's status, and its explanations of blocked connections."""

import os
from unittest.mock import ANY

import pytest
from werkzeug.test import Client

from aurora_lab.emulator.controlplane.lab_api.api import LabApi
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, PROXY
from aurora_lab.emulator.controlplane.simple_resources.subnets import EC2_SECURITY_GROUP
from support.fakes.documents import change_document

RUNNING = {"server": "running", "lsn": 1000, "connections": 0, "memory_bytes": 2**20}
HEALTHY = {"status": "available", "problem": ""}
DATABASE = {
    **HEALTHY,
    "proxy_problems": [],
    "engine_version": "17.10",
    "master_username": "teacher",
}


@pytest.fixture
def get(frozen):
    client = Client(LabApi(frozen, "it is a test", lambda: "1.0", lambda: None))
    return lambda route: client.get(f"/_lab/{route}").json


def summarize_server(region, name, **fields):
    instance = region.store.get(INSTANCE, name)
    return (
        HEALTHY
        | RUNNING
        | fields
        | {
            "id": name,
            "waits_for_az": False,
            "endpoint": instance["Endpoint"]["Address"],
            "leads_to": [name],
            "server_port": instance["_lab"]["port"],
            "class": instance["DBInstanceClass"],
        }
    )


def test_status_has_the_settings_of_the_region(frozen, get):
    status = get("status")
    assert status.pop("memory_bytes") > 2**20
    assert (status.pop("address"), status.pop("port")) == tuple(frozen.router_address)
    assert status == {
        "region": "us-west-2",
        "regions": ["us-west-2"],
        "version": "1.0",
        "releases": [],
        "pid": os.getpid(),
        "runtime": "embedded",
        "runtime_reason": "it is a test",
        "postgresql": "17.10",
        "scale": 300,
        "replica_lag_ms": 20,
        "global_lag_ms": 100,
        "clock": ANY,
        "clusters": ANY,
        "databases": ANY,
        "dsql": [],
    }
    assert get("clock") == {"scale": 300, "pid": os.getpid()}
    assert get("problems") == {"problems": [], "besides_quorum": []}


def test_status_of_a_cluster_has_its_servers_and_its_volume(frozen, get):
    change_document(frozen, INSTANCE, "shop-2", PromotionTier=4, _lab={"tier_changed_at": "noon"})
    described = frozen.describe_cluster("shop")
    empty, shop = get("status")["clusters"]
    assert (empty["database"], empty["leads_to"]) == ("postgres", {"writer": [], "reader": []})
    assert shop == DATABASE | {
        "id": "shop",
        "port": frozen.default_port,
        "master_uses_iam": False,
        "master_lockout": "",
        "internet_gateway": False,
        "database": "orders",
        "endpoint": described["Endpoint"],
        "reader_endpoint": described["ReaderEndpoint"],
        "leads_to": {"writer": ["shop-1"], "reader": ["shop-2"]},
        "epoch": 1,
        "custom": [],
        "instances": [
            summarize_server(
                frozen, "shop-1", role="writer", az="us-west-2a", lag_ms=None, tier=1, tier_changed_at=None
            ),
            summarize_server(
                frozen, "shop-2", role="reader", az="us-west-2b", lag_ms=1, tier=4, tier_changed_at="noon"
            ),
        ],
        "volume": {
            **dict.fromkeys(("bytes_used", "bytes_counted_to", "billed_reads", "billed_writes"), 0),
            **dict.fromkeys(("pgcl", "vcl", "vdl"), 1000),
            "epoch": 1,
            "write_quorum": True,
            "read_quorum": True,
            "nodes": [
                {
                    "id": f"{zone}{n}",
                    "az": f"us-west-2{zone}",
                    "state": "in-sync",
                    "scl": 1000,
                    "memory_bytes": 1,
                }
                for zone in "abc"
                for n in (1, 2)
            ],
        },
    }


def test_status_of_rds_instances_has_their_roles_and_standbys(frozen, get):
    primary = {"role": "primary", "source": None, "az": "us-west-2a", "lag_ms": None}
    replica = {"role": "read replica", "source": "pg", "az": "us-west-2b", "lag_ms": 1}
    port = frozen.store.get(INSTANCE, "solo")["_lab"]["standby"]["port"]
    standby = RUNNING | {"az": "us-west-2b", "synchronous": True, "server_port": port, "lag_ms": 1}
    shared = DATABASE | {"storage_gib": 20, "port": frozen.default_port}
    assert get("status")["databases"] == [
        shared | summarize_server(frozen, "pg", **primary, multi_az=False, database="sales"),
        shared | summarize_server(frozen, "ro", **replica, multi_az=False, database="sales"),
        shared
        | summarize_server(frozen, "solo", **primary, multi_az=True, database="postgres", standby=standby),
    ]


def test_serverless_instance_lists_what_keeps_it_from_pausing(frozen, get):
    def blockers():
        instances = get("status")["clusters"][1]["instances"]
        return [item["serverless"]["not_paused_because"] for item in instances if "serverless" in item]

    change_document(frozen, INSTANCE, "shop-2", DBInstanceClass="db.serverless")
    assert blockers() == [
        [
            "the cluster's minimum capacity is not 0",
            "its promotion tier ties it to a writer that is not serverless",
            "reader shop-1 is awake",
        ]
    ]
    scaling = {"MinCapacity": 0.0, "MaxCapacity": 2.0, "SecondsUntilAutoPause": 600}
    change_document(frozen, CLUSTER, "shop", ServerlessV2ScalingConfiguration=scaling)
    logical = {"parameters": {"wal_level": "logical"}}
    change_document(frozen, INSTANCE, "shop-1", DBInstanceClass="db.serverless", _lab=logical)
    change_document(frozen, INSTANCE, "shop-2", PromotionTier=2, _lab={"awake_until": 2.0**40})
    assert blockers() == [
        ["logical replication is on", "reader shop-2 is awake"],
        ["an administrative change resumed it less than 20 minutes ago"],
    ]


def test_missing_inbound_rules_are_explained_for_instances_and_proxies(frozen, get):
    assert get("closed") == {"closed": [], "instances": {}}
    for name in ("db", "pool"):
        group = {"GroupId": f"sg-{name}", "GroupName": name, "Ingress": [], "Egress": [], "Tags": {}}
        frozen.store.put(EC2_SECURITY_GROUP, f"sg-{name}", group)
    frozen.rds("ModifyDBInstance", DBInstanceIdentifier="solo", VpcSecurityGroupIds=["sg-db"])
    proxy = frozen.rds(
        "CreateDBProxy",
        DBProxyName="pool",
        EngineFamily="POSTGRESQL",
        RoleArn="arn:aws:iam::123456789012:role/proxy",
        Auth=[{"SecretArn": "arn:aws:secretsmanager:us-west-2:123456789012:secret:login-abcdef"}],
        VpcSubnetIds=["subnet-a", "subnet-b"],
        VpcSecurityGroupIds=["sg-pool"],
    )["DBProxy"]
    target = {"target": frozen.describe_instance("solo")["DbiResourceId"]}
    change_document(frozen, PROXY, proxy["DBProxyArn"].rpartition(":")[2], _lab=target)

    def reason(group, source, source_group):
        port = 5432 if group == "pool" else frozen.default_port
        return (
            f"No inbound rule of security group {group} (sg-{group}) allows connections from {source} on port {port}, "
            "so clients time out. Add a rule with `aws ec2 authorize-security-group-ingress "
            f"--group-id sg-{group} --protocol tcp --port {port} --source-group {source_group}`."
        )

    direct, to_proxy = (reason(group, "your programs", "sg-0a0b0c0d0e0f0a0b0") for group in ("db", "pool"))
    through_proxy = [f"Proxy pool: {to_proxy}", reason("db", "proxy pool", "sg-pool")]
    assert get("closed") == {
        "closed": [direct, to_proxy],
        "instances": {"solo": " ".join([direct, *through_proxy])},
    }
    problems = [(item["problem"], item["proxy_problems"]) for item in get("status")["databases"]]
    assert problems == [("", []), ("", []), (direct, through_proxy)]
