"""Tests `%%real_aws` cells and the teardown of their resources, with the emulator in place of AWS."""

import socket
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from types import SimpleNamespace
from typing import Any
from urllib.parse import urlsplit

import boto3
import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET
from aurora_lab.course.formats.lesson_source import REAL_AWS
from aurora_lab.course.places import find_places
from aurora_lab.course.real_aws.api import RealAws, emulated_account
from aurora_lab.course.real_aws.cell_magic import RealAwsMagic
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.plan import LessonPlan, magic_arguments, parse_plan, read_notebook_plan
from support.api.delaying_relay import delay_changes
from support.course.aws_environment import fake_gethostbyname
from support.course.lesson_sources import load_source, real_aws_lessons
from support.live.region import LocalRegion, eventually, start_local_region, unique_name

pytestmark = [pytest.mark.extended, pytest.mark.usefixtures("no_network")]

PLACES = find_places()
LESSONS = real_aws_lessons()
LOGIN = {"MasterUsername": "librarian", "MasterUserPassword": "quiet-please-5"}
AURORA = {"Engine": "aurora-postgresql", "DBInstanceClass": "db.t4g.medium"}
DUMMY_CREDENTIALS = {"aws_access_key_id": DUMMY_KEY, "aws_secret_access_key": DUMMY_SECRET}
PARAMETER_GROUP_PARAMS = {"DBParameterGroupFamily": "aurora-postgresql17", "Description": "x"}


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    with start_local_region() as local_region:
        yield local_region


@pytest.fixture
def output() -> list[str]:
    return []


@pytest.fixture
def aws(region: LocalRegion, output: list[str]) -> Iterator[RealAws]:
    """The region as an account that applies changes late, without the resources of earlier tests."""
    with delay_changes(region.info.url) as url:
        account = emulated_account(
            replace(region.info, http_port=urlsplit(url).port), print_line=output.append
        )
        account.remove_everything(seconds=120, yes=True)
        output.clear()
        yield account


def begin_lesson(aws: RealAws, lesson: str) -> RealAws:
    aws.begin(LessonPlan(lesson, parse_plan("05 | 1 Aurora db.t4g.medium").items))
    return aws


def create_cluster(aws: RealAws, name: str, instances: int, **params: Any) -> None:
    """Create a tagged cluster with tagged instances NAME-1 and so on, without waiting for them."""
    aws.rds.create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-postgresql", Tags=aws.tags, **LOGIN, **params
    )
    for number in range(1, instances + 1):
        aws.rds.create_db_instance(
            DBInstanceIdentifier=f"{name}-{number}", DBClusterIdentifier=name, Tags=aws.tags, **AURORA
        )


def create_one_of_each_kind(aws: RealAws, region: LocalRegion, name: str) -> None:
    """Create what a lesson might, with obstacles to its removal: deletion protection and an untagged reader."""
    rds, tags = aws.rds, aws.tags
    rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=f"{name}-cpg", Tags=tags, **PARAMETER_GROUP_PARAMS
    )
    rds.create_db_parameter_group(DBParameterGroupName=f"{name}-pg", Tags=tags, **PARAMETER_GROUP_PARAMS)
    create_cluster(
        aws,
        name,
        1,
        DeletionProtection=True,
        DBClusterParameterGroupName=f"{name}-cpg",
        CopyTagsToSnapshot=True,
    )
    rds.create_db_instance(DBInstanceIdentifier=f"{name}-bare", DBClusterIdentifier=name, **AURORA)
    rds.create_db_instance(
        DBInstanceIdentifier=f"{name}-rds",
        Engine="postgres",
        DBInstanceClass="db.t4g.medium",
        AllocatedStorage=20,
        DeletionProtection=True,
        Tags=tags,
        **LOGIN,
    )
    region.wait_available(name)
    rds.create_db_cluster_endpoint(
        DBClusterIdentifier=name,
        DBClusterEndpointIdentifier=f"{name}-report",
        EndpointType="READER",
        StaticMembers=[f"{name}-bare"],
    )
    rds.create_db_cluster_snapshot(
        DBClusterIdentifier=name, DBClusterSnapshotIdentifier=f"{name}-snapshot", Tags=tags
    )
    rds.get_waiter("db_cluster_snapshot_available").wait(
        DBClusterSnapshotIdentifier=f"{name}-snapshot", WaiterConfig={"Delay": 1}
    )


def count_by_kind(aws: RealAws, lesson: str | None = None) -> Counter[str]:
    return Counter(resource.kind.title for resource in aws.list_my_resources(lesson))


class NotebookClosedError(Exception):
    """Interrupts a teardown."""


def interrupt_after(count: int, output: list[str]) -> Callable[[str], None]:
    """Return a `print_line` that raises NotebookClosedError after `count` lines."""

    def print_line(line: str) -> None:
        output.append(line)
        if len(output) == count:
            raise NotebookClosedError

    return print_line


@pytest.mark.slow
def test_repeatedly_interrupted_teardown_removes_exactly_one_lesson(
    aws: RealAws, region: LocalRegion
) -> None:
    untagged_cluster = region.create_cluster(instances=1, prefix="kept")
    name = unique_name("made")
    begin_lesson(aws, "03")
    aws.rds.create_db_parameter_group(
        DBParameterGroupName=f"{name}-other", Tags=aws.tags, **PARAMETER_GROUP_PARAMS
    )
    create_one_of_each_kind(begin_lesson(aws, "02"), region, name)
    assert count_by_kind(aws, "02") == {
        "custom endpoint": 1,
        "DB instance": 3,
        "DB cluster": 1,
        "cluster snapshot": 1,
        "cluster parameter group": 1,
        "parameter group": 1,
    }
    rounds: list[list[str]] = []
    while not rounds or not rounds[-1][-1].startswith("Looked again"):
        rounds.append([])
        # A new session each time, which knows nothing of the earlier ones.
        new_session = emulated_account(region.info, print_line=interrupt_after(2, rounds[-1]))
        with suppress(NotebookClosedError):
            new_session.remove_everything("02", seconds=120, yes=True)
    assert len(rounds) > 3
    lines = [line for each in rounds for line in each]
    assert f"turning off deletion protection for DB cluster {name}" in lines
    assert f"turning off deletion protection for DB instance {name}-rds" in lines
    assert lines[-1] == (
        "Looked again: nothing tagged made-by=aurora-lab and lesson=02 with your name on it is left in us-west-2."
    )
    assert count_by_kind(aws, "02") == Counter()
    assert count_by_kind(aws) == {"parameter group": 1}, "lesson 03's parameter group is kept"
    assert list(region.describe_instances(untagged_cluster)) == [f"{untagged_cluster}-1"]


def test_teardown_removes_global_database_from_both_regions(region: LocalRegion, output: list[str]) -> None:
    regions = (region.info.region, "eu-west-1")
    aws = begin_lesson(emulated_account(region.info, print_line=output.append, regions=regions), "10")
    secondary_rds = boto3.client("rds", regions[1], endpoint_url=region.info.url, **DUMMY_CREDENTIALS)
    name = unique_name("world")
    create_cluster(aws, name, 0)
    region.add_instance(name, f"{name}-1", Tags=aws.tags)
    source = region.describe_cluster(name)["DBClusterArn"]
    aws.rds.create_global_cluster(
        GlobalClusterIdentifier=name, SourceDBClusterIdentifier=source, Tags=aws.tags
    )
    secondary_rds.create_db_cluster(
        DBClusterIdentifier=f"{name}-away",
        Engine="aurora-postgresql",
        GlobalClusterIdentifier=name,
        Tags=aws.tags,
    )
    assert {resource.region for resource in aws.list_my_resources()} == set(regions)
    aws.remove_everything(seconds=120, yes=True)
    assert aws.list_my_resources() == []
    assert (
        secondary_rds.describe_db_clusters()["DBClusters"]
        == aws.rds.describe_global_clusters()["GlobalClusters"]
        == []
    )


def test_teardown_removes_cluster_that_is_still_being_created(aws: RealAws, output: list[str]) -> None:
    create_cluster(begin_lesson(aws, "02"), unique_name("young"), 2)
    aws.remove_everything(seconds=120, yes=True)
    assert count_by_kind(aws) == Counter()
    assert output[-1].startswith("Looked again: nothing")


def test_teardown_starts_stopped_cluster_to_delete_it(
    aws: RealAws, region: LocalRegion, output: list[str]
) -> None:
    name = unique_name("stopped")
    create_cluster(begin_lesson(aws, "02"), name, 1)
    region.wait_available(name)
    region.rds.stop_db_cluster(DBClusterIdentifier=name)
    eventually(lambda: region.describe_cluster(name)["Status"] == "stopped", "it is stopped")
    aws.remove_everything(seconds=120, yes=True)
    assert f"starting DB cluster {name}, because AWS can't delete a stopped cluster" in output
    assert count_by_kind(aws) == Counter()


def test_teardown_reports_parameter_group_still_in_use(
    aws: RealAws, region: LocalRegion, output: list[str]
) -> None:
    # Somebody else's cluster uses a parameter group of ours.
    group = unique_name("used")
    aws.rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=group, Tags=begin_lesson(aws, "02").tags, **PARAMETER_GROUP_PARAMS
    )
    other_cluster = region.create_cluster(instances=0, prefix="user", DBClusterParameterGroupName=group)
    with pytest.raises(
        RealAwsError, match=rf"still billed at .*: cluster parameter group {group}.*console.*State"
    ):
        aws.remove_everything(seconds=1, yes=True)
    assert not any(line.startswith("Looked again") for line in output)
    region.rds.delete_db_cluster(DBClusterIdentifier=other_cluster, SkipFinalSnapshot=True)
    aws.remove_everything(seconds=60, yes=True)
    assert count_by_kind(aws) == Counter()


@pytest.mark.slow
@pytest.mark.parametrize("lesson", LESSONS)
def test_lesson_cells_create_planned_tagged_resources_and_remove_them(
    lesson: str, aws: RealAws, output: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    real_sleep = time.sleep
    monkeypatch.setattr(time, "sleep", lambda seconds: real_sleep(min(seconds, 0.1)))  # AWS takes minutes
    namespace: dict[str, Any] = {"lab": SimpleNamespace(aws=aws), "time": time}
    magic = RealAwsMagic(run=lambda source: exec(source, namespace), print_line=output.append)
    magic.enable_account(aws)
    opt_in_cell, *sources = [cell.source for cell in load_source(lesson).cells if cell.role == REAL_AWS]
    assert opt_in_cell.startswith("# lab.use_real_aws(")
    with monkeypatch.context() as patch:  # undone before the network guard's own patch is
        patch.setattr(socket, "gethostbyname", fake_gethostbyname(aws.rds))
        for source in sources[:-1]:
            magic.run_cell(magic_arguments(source), source.partition("\n")[2])
    resources = [
        resource
        for resource in aws.list_my_resources(lesson)
        if resource.kind.title in ("DB instance", "DB cluster")
    ]
    assert all(resource.tags["lesson"] == lesson and resource.tags["expires"] for resource in resources)
    instances = aws.rds.describe_db_instances()["DBInstances"]
    instances = [item for item in instances if item["DBInstanceIdentifier"].startswith("aurora-lab-")]
    assert {item["DBInstanceIdentifier"] for item in instances} <= {resource.name for resource in resources}
    plan = read_notebook_plan(PLACES.notebook_path(lesson))
    assert plan is not None
    assert Counter(map(as_plan_item, instances)) == Counter(
        {(item.product, item.instance_class, item.gigabytes): item.count for item in plan.items}
    )
    assert not any(item["PubliclyAccessible"] for item in instances)
    assert all(item["StorageEncrypted"] for item in instances if item["Engine"] == "postgres")
    assert "aws.remove_everything()" in sources[-1]
    for _ in ("shown", "agreed to"):
        assert count_by_kind(aws)
        magic.run_cell(magic_arguments(sources[-1]), sources[-1].partition("\n")[2])
    assert count_by_kind(aws) == Counter()


def as_plan_item(item: dict[str, Any]) -> tuple[str, str, int]:
    if item["Engine"].startswith("aurora"):
        return "Aurora", item["DBInstanceClass"], 0
    product = "RDS Multi-AZ" if item["MultiAZ"] else "RDS"
    return product, item["DBInstanceClass"], item["AllocatedStorage"]


def test_aws_check_plan_and_teardown_commands_work_with_on_lab(
    aws: RealAws, region: LocalRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AURORA_LAB_HOME", str(region.home.folder))
    name = unique_name("made")
    create_cluster(begin_lesson(aws, "05"), name, 1)

    def run(*arguments: str, **options: str) -> tuple[int, str]:
        result = CliRunner().invoke(main, ["aws", *arguments, "--on-lab"], **options)
        return result.exit_code, result.output

    code, text = run("check")
    assert code == 0, text
    assert "Account 123456789012" in text
    assert "us-west-2 (the local lab, not AWS)" in text
    assert "aurora-postgresql: the current default version is 17." in text
    assert f"DB cluster {name} in us-west-2 (" in text
    assert "lesson 05, delete it within 2.0 h" in text
    code, text = run("plan", "05")
    assert code == 0, text
    assert "1 x Aurora db.t4g.medium: $0.073 an hour" in text
    assert "[8.13] db.t4g.medium / .large" in text
    assert "made-by=aurora-lab, lesson=05, expires=" in text
    assert "Nothing was created" in text
    code, text = run("teardown", "05", input="n\n")
    assert (code, "Nothing was removed" in text) == (1, True), text
    assert count_by_kind(aws, "05") == {"DB cluster": 1, "DB instance": 1}
    code, text = run("teardown", "5", "--yes")
    assert (code, "nothing tagged made-by=aurora-lab and lesson=05 with your name" in text) == (0, True), text
    assert count_by_kind(aws) == Counter()
    code, text = run("teardown")
    assert (code, "is left in us-west-2" in text) == (0, True), (
        "with nothing to remove, teardown asks for no confirmation"
    )
    code, text = run("check")
    assert (code, "Nothing tagged made-by=aurora-lab was found." in text) == (0, True)
