"""The clients that a learner has: AWS CLI, boto3, psql and the AWS driver, none of them told of the lab."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import pytest

from support.commands import run_command
from support.live.region import (
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    eventually,
    on_each_runtime,
    unique_name,
)
from support.live.write_checker import WriteChecker

AWS = str(Path(sys.executable).with_name("aws"))


def aws(region: LocalRegion, *arguments: str, service: str = "rds") -> Any:
    """The AWS CLI, as typed; its JSON answer."""
    result = run_command(
        [AWS, service, *arguments], env={**region.environment(), "HOME": "/nonexistent"}, timeout=120
    )
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout) if result.stdout else None


@on_each_runtime
@pytest.mark.ci("long scenes")
def test_the_aws_cli_makes_a_cluster_and_fails_it_over(region: LocalRegion) -> None:
    name = unique_name("cli")
    aws(
        region,
        "create-db-cluster",
        *("--db-cluster-identifier", name),
        *("--engine", "aurora-postgresql"),
        *("--master-username", MASTER_USERNAME),
        *("--master-user-password", PASSWORD),
    )
    for number in (1, 2, 3):
        aws(
            region,
            "create-db-instance",
            *("--db-instance-identifier", f"{name}-{number}"),
            *("--db-cluster-identifier", name),
            *("--db-instance-class", "db.r6g.large"),
            *("--engine", "aurora-postgresql"),
        )
    for number in (1, 2, 3):
        aws(region, "wait", "db-instance-available", "--db-instance-identifier", f"{name}-{number}")
    shown = aws(region, "describe-db-clusters", "--db-cluster-identifier", name)["DBClusters"][0]
    psql = ["psql", "-h", shown["Endpoint"], "-U", MASTER_USERNAME, "-d", "postgres", "-XAtc"]
    sql = "SELECT aurora_db_instance_identifier(), pg_is_in_recovery()"
    result = run_command([*psql, sql], env=region.environment(), timeout=30)
    assert (result.stdout.strip(), result.stderr) == (f"{name}-1|f", "")
    aws(
        region,
        "failover-db-cluster",
        *("--db-cluster-identifier", name),
        *("--target-db-instance-identifier", f"{name}-2"),
    )
    eventually(lambda: region.writer_id(name) == f"{name}-2", "failed over")
    region.wait_available(name)
    answer = aws(
        region,
        "register-scalable-target",
        *("--service-namespace", "rds"),
        *("--resource-id", f"cluster:{name}"),
        *("--scalable-dimension", "rds:cluster:ReadReplicaCount"),
        *("--min-capacity", "1", "--max-capacity", "5"),
        service="application-autoscaling",
    )
    assert answer["ScalableTargetARN"].startswith("arn:aws:application-autoscaling:us-west-2:")


@on_each_runtime
def test_a_plain_client_that_tries_again_is_back_within_a_second(region: LocalRegion) -> None:
    """And nothing that was acknowledged is lost. How long writes stand still is a figure of `aurora-lab bench`."""
    name = region.create_cluster(instances=2)
    referee = WriteChecker(region, region.describe_cluster(name)["Endpoint"])
    with referee.writing():
        region.inject_fault(f"{name}-1", "kill")
        eventually(lambda: region.writer_id(name) == f"{name}-2", "failed over", 20.0)
        referee.wait_for_commits()
    assert referee.session_count > 1
    assert referee.find_violations() == []
    region.wait_available(name)
    assert len(region.describe_instances(name)) == 2
