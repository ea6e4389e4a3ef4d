"""Runs the shown code against an API that applies changes late. The browser tests do so for the other actions."""

import pytest

from aurora_lab.testing.temporary_region import aws_client
from support.console.regions import create_cluster, create_rds_instance, fake_region, real_region
from support.console.scripts import LANGUAGES, start_script_runner
from support.console_client import ConsoleClient, open_app

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

NOW = {"Apply immediately": True}
ACTIONS = {
    "failover?instance=pair-1": {},
    "modify?cluster=shop": {"Aurora Standard": True, "IAM database authentication": True, **NOW},
    "modify?instance=single-1": {"Enable Performance Insights": True},
    "modify?instance=plain": {"Allocated storage (GiB)": 30, "Multi-AZ deployment": True, **NOW},
    "modify?instance=other": {"DB instance identifier": "Renamed", **NOW},
}


def prepare(home):
    create_cluster(home, "shop", StorageType="aurora-iopt1")
    create_cluster(home, "pair", instances=2)
    create_cluster(home, "single")
    create_rds_instance(home, "plain")
    create_rds_instance(home, "other")


@pytest.mark.parametrize("language", LANGUAGES)
def test_script_ends_once_its_change_has_been_applied(language):
    with fake_region() as home:
        prepare(home)
        console = ConsoleClient(open_app(home.info()))
        scripts = [console.act(action, values).code(language) for action, values in ACTIONS.items()]
    with fake_region() as home, start_script_runner() as runner:
        prepare(home)
        for script in scripts:
            runner.run(home, language, script)
        instances = aws_client(home).describe_db_instances()["DBInstances"]
    assert {item["DBInstanceStatus"] for item in instances} == {"available"}
    assert not any(item["PendingModifiedValues"] for item in instances)


def test_script_for_maintenance_ends_with_the_new_version():
    with fake_region() as home:
        create_cluster(home)
        action = "apply-maintenance?cluster=shop&maintenance=db-upgrade&when=immediate"
        script = ConsoleClient(open_app(home.info())).act(action).code()
    with real_region() as home, start_script_runner() as runner:
        create_cluster(home)
        (before,) = aws_client(home).describe_db_clusters()["DBClusters"]
        runner.run(home, "cli", script)
        (after,) = aws_client(home).describe_db_clusters()["DBClusters"]
    assert after["EngineVersion"] != before["EngineVersion"]
