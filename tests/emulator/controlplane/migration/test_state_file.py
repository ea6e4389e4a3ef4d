"""Tests the migration of a state file of version 1. `tests/releases` opens the ones that releases wrote."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.common.home import Home
from aurora_lab.common.home_layout import inspect_home
from aurora_lab.emulator.controlplane.migration.state_file import BACKUP_FILE, SCRIPT
from aurora_lab.emulator.controlplane.savepoints.resources import Resource
from aurora_lab.emulator.controlplane.savepoints.storage import Copy, LessonStorage, Mark, Savepoint
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.controlplane.simple_resources.subnets import DEFAULT_SECURITY_GROUP, DEFAULT_VPC_ID
from aurora_lab.emulator.controlplane.startup_notices import pop_startup_notices
from aurora_lab.emulator.controlplane.state.billing_ledger import LEDGER_ENTRY
from aurora_lab.emulator.controlplane.state.kms_keys import AWS_MANAGED_KEY_IDS
from aurora_lab.emulator.controlplane.store import SCHEMA_VERSION, Kind, Store
from aurora_lab.emulator.controlplane.strict_mode import STRICT_SQL_MODE
from aurora_lab.emulator.runtime.mysql.versions import STRICT_VERSION, VERSION_3
from support.fakes.region import MASTER_LOGIN, start_fake_region
from support.releases.version_1 import kill_migration_at_each_step, mark_as_version_1

KMS = "arn:aws:kms:us-west-2:123456789012:"
TAGS = [{"Key": "team", "Value": "Zoë 'x' \"y\" 🍕"}]
Documents = dict[tuple[str, str], Any]


def proxy(name: str, target: str, groups: tuple[str, ...] = ("sg-1",)) -> dict[str, Any]:
    return {
        "DBProxyArn": f"arn:db-proxy:prx-{name}",
        "VpcSecurityGroupIds": [*groups],
        "_lab": {"target": target},
    }


def alarm(configured: str, changed: str) -> dict[str, str]:
    return {"configuration_updated_timestamp": configured, "state_updated_timestamp": changed}


def rules(*protocols: str) -> dict[str, Any]:
    return {"Ingress": [{"ip_protocol": name, "ip_range": {"CidrIp": "0.0.0.0/0"}} for name in protocols]}


def associations(field: str, *targets: str) -> dict[str, Any]:
    return {"Associations": [{field: target} for target in targets]}


OWNER = {"DBClusterIdentifier": "c", "DbiResourceId": "db-1", "DBInstanceArn": "arn:pg"}
UNCHANGED: Documents = {
    ("DBInstance", "pg"): OWNER,
    ("Tags", "arn:pg"): {"TagList": TAGS},
    ("DBSnapshot", "new"): {"DbiResourceId": "db-1", "_lab": {"retention": 7, "tags": []}},
    ("Author", "untouched"): {"changes": {}},
    ("Author", "new"): {"changes": {"05": 1}, "revision": "9"},
    ("kms:Key", "aws"): {"Alias": f"{KMS}alias/aws/rds"},
    ("MetricAlarm", "new"): alarm("2026-12-29T10:29:29.419Z", "2026-12-29T10:29:29+00:00"),
    ("MetricAlarm", "unlimited"): {"threshold": float("inf")},
    ("s3:ObjectVersion", "parts"): {"ETag": "ab-2", "Upload": {"UploadId": "1"}, "Checksum": "c"},
    ("ec2:Subnet", "subnet-1"): {},
    ("ec2:Vpc", DEFAULT_VPC_ID): {},
    ("ec2:Vpc", "vpc-1"): {},
    ("SecurityGroup", "sg-1"): {"VpcId": "vpc-1", **rules("tcp", "-1")},
}
CONVERTED: dict[tuple[str, str], tuple[Any, Any]] = {
    ("Creator", "c"): ({"lesson": "05"}, None),
    ("Author", "old"): ({"changes": {"05": 1}}, {"changes": {"05": 1}, "revision": "0"}),
    **{
        ("DBCluster", alias): ({"KmsKeyId": KMS + alias}, {"KmsKeyId": f"{KMS}key/{key}"})
        for alias, key in AWS_MANAGED_KEY_IDS.items()
    },
    ("DBSnapshot", "old"): (
        {"DbiResourceId": "db-1", "_lab": {}},
        {"DbiResourceId": "db-1", "_lab": {"retention": 1, "tags": TAGS}},
    ),
    ("DBSnapshot", "orphan"): (
        {"DbiResourceId": "db-2", "_lab": {}},
        {"DbiResourceId": "db-2", "_lab": {"retention": 1, "tags": []}},
    ),
    ("DBProxy", "prx-door"): (proxy("door", "blue"), proxy("door", "green")),
    ("DBProxy", "door"): (proxy("door", "green"), None),
    ("DBProxy", "deleted"): (proxy("deleted", "green"), None),
    ("DBProxy", "prx-open"): (proxy("open", "blue", ()), proxy("open", "blue", (DEFAULT_SECURITY_GROUP,))),
    ("MetricAlarm", "old"): (
        alarm("2026-12-29T10:29:29.419777", "2026-12-29T10:30:00.000Z"),
        alarm("2026-12-29T10:29:29.419777Z", "2026-12-29T10:30:00.000Z"),
    ),
    ("Secret", "till"): ({}, {"replicas": []}),
    ("SecurityGroup", "sg-2"): (
        rules("6", "TCP", "all", "17", "1"),
        rules("tcp", "tcp", "-1", "udp", "icmp"),
    ),
    ("ec2:RouteTable", "rtb-1"): (
        associations("TargetId", "subnet-1", "subnet-gone", "igw-1"),
        associations("TargetId", "subnet-1", "igw-1"),
    ),
    ("ec2:NetworkAcl", "acl-1"): (associations("SubnetId", "subnet-gone"), associations("SubnetId")),
}


def read_file(path: Path) -> tuple[int, Documents]:
    with closing(sqlite3.connect(path)) as database:
        rows = database.execute("SELECT kind, id, document FROM resource").fetchall()
        [version] = database.execute("PRAGMA user_version").fetchone()
    return version, {(kind, key): json.loads(text) for kind, key, text in rows}


def test_script_converts_old_documents_and_leaves_current_ones(tmp_path: Path) -> None:
    with closing(Store(tmp_path / "state")) as store:
        for (kind, key), document in (
            UNCHANGED | {name: old for name, (old, _) in CONVERTED.items()}
        ).items():
            store.put(Kind(kind), key, document)
        expected = UNCHANGED | {name: new for name, (_, new) in CONVERTED.items() if new is not None}
        for _ in range(2):
            store.run_script(SCRIPT)
            assert read_file(store.path) == (SCHEMA_VERSION, expected)


@pytest.fixture
def home(tmp_path: Path) -> Home:
    """A home of version 1, with the RDS instance `pg` as 0f9fba8 stored it, and the cluster `shop`."""
    with start_fake_region(tmp_path) as region:
        region.create_rds_instance()
        region.create_cluster("shop", 0)
        region.stop_controllers()
        instance: Any = region.store.get(INSTANCE, "pg")
        for name in ("OptionGroupMemberships", "DBSubnetGroup", "DatabaseInsightsMode", "StorageThroughput"):
            del instance[name]
        region.store.put(INSTANCE, "pg", instance)
        mark_as_version_1(region.store)
    return region.home


@pytest.mark.parametrize("is_killed", [False, True], ids=["at once", "after kills"])
def test_region_migrates_once_and_keeps_a_private_backup(home: Home, is_killed: bool) -> None:
    original, backup = read_file(home.state), home.folder / BACKUP_FILE
    if is_killed:
        assert kill_migration_at_each_step(home.folder) > SCRIPT.count(";\n")
    with start_fake_region(home.folder) as region:
        instance = region.describe_instance()
        assert instance["OptionGroupMemberships"][0]["OptionGroupName"] == "default:postgres-17"
        assert instance["DBSubnetGroup"]["DBSubnetGroupName"] == "default"
        assert instance["DatabaseInsightsMode"] == "standard"
    with start_fake_region(home.folder):
        assert (read_file(home.state)[0], read_file(backup)) == (SCHEMA_VERSION, original)
    assert backup.stat().st_mode & 0o777 == 0o600
    assert not [path for path in inspect_home(home.folder).others if path.parent == home.folder]


def test_other_readers_leave_version_1_to_the_region_that_may_still_run(home: Home) -> None:
    original = read_file(home.state)
    with closing(Store(home.state)) as store:
        assert list(store.view(CLUSTER)) == ["shop"]
    assert (read_file(home.state), (home.folder / BACKUP_FILE).exists()) == (original, False)


def test_new_home_needs_no_migration(tmp_path: Path) -> None:
    with start_fake_region(tmp_path, idle=True) as region:
        assert (read_file(region.home.state)[0], (tmp_path / BACKUP_FILE).exists()) == (SCHEMA_VERSION, False)


def test_additional_region_is_migrated_with_its_own_backup(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as region:
        other = region.regions.open("eu-west-1")
        assert other is not None
        mark_as_version_1(other.store)
    with start_fake_region(tmp_path) as region:
        region.regions.open_existing()
    versions = [read_file(path)[0] for path in (other.home.state, other.home.folder / BACKUP_FILE)]
    assert versions == [SCHEMA_VERSION, 1]


def test_ledger_gets_the_settings_that_it_lacked(home: Home) -> None:
    with closing(Store(home.state)) as store:
        cluster: Any = store.get(CLUSTER, "shop")
        store.put(CLUSTER, "shop", cluster | {"DatabaseInsightsMode": "advanced"})
    with start_fake_region(home.folder, idle=True) as region:
        entry = region.store.view(LEDGER_ENTRY)[cluster["DbClusterResourceId"]]
        assert [is_advanced for _, is_advanced in entry["insights"]] == [True]


def test_only_savepoints_with_old_documents_are_dropped(home: Home) -> None:
    documents, identifier = read_file(home.state)[1], "1" * 19
    lessons = {
        ("DBInstance", "pg"): LessonStorage(home.data, "01"),
        ("DBCluster", "shop"): LessonStorage(home.data, "02"),
    }
    for name, lesson in lessons.items():
        lesson.write(identifier, Savepoint("", {}, Mark({}, {})))
        lesson.write_copy(identifier, Copy([Resource("us-west-2", *name, documents[name])], {}, [], {}, {}))
    with start_fake_region(home.folder, idle=True):
        assert [lesson.list_ids() for lesson in lessons.values()] == [[], [identifier]]


def test_only_cluster_that_lost_strict_mode_gets_one_event_and_notice(tmp_path: Path) -> None:
    old, new = tmp_path / "old-template", tmp_path / "new-template"
    (new / "mysql").mkdir(parents=True)
    (new / "mysql/rds_configuration.ibd").touch()
    group = {"DBClusterParameterGroupName": "strict"}
    stored = {
        "changed": (old, {"EngineVersion": VERSION_3}),
        "newer": (new, {"EngineVersion": VERSION_3}),
        "still-strict": (old, {"EngineVersion": STRICT_VERSION}),
        "with-group": (old, {"EngineVersion": VERSION_3, **group}),
    }
    with start_fake_region(tmp_path) as region:
        region.rds(
            "CreateDBClusterParameterGroup",
            **group,
            DBParameterGroupFamily="aurora-mysql8.0",
            Description="a",
        )
        parameter = {
            "ParameterName": "sql_mode",
            "ParameterValue": STRICT_SQL_MODE,
            "ApplyMethod": "immediate",
        }
        region.rds("ModifyDBClusterParameterGroup", **group, Parameters=[parameter])
        for name, (template, request) in stored.items():
            region.rds(
                "CreateDBCluster", DBClusterIdentifier=name, Engine="aurora-mysql", **MASTER_LOGIN, **request
            )
            region.wait_for_status(name)
            volume = (
                tmp_path
                / "data/clusters"
                / region.describe_cluster(name)["DbClusterResourceId"].lower()
                / "volume"
            )
            volume.mkdir(parents=True, exist_ok=True)
            bootstrap_record = {
                "template": str(template),
                "first_log": "",
                "master": None,
                "database": None,
                "replication": None,
            }
            (volume / "birth.json").write_text(json.dumps(bootstrap_record))
        planes = region.planes
        mark_as_version_1(region.store)
    for count in (1, 0):
        with start_fake_region(tmp_path, planes) as region:
            events = [
                each for each in region.rds("DescribeEvents")["Events"] if "sql_mode" in each["Message"]
            ]
            assert [each["SourceIdentifier"] for each in events] == ["changed"]
            assert pop_startup_notices(Home(tmp_path)) == [events[0]["Message"]] * count
