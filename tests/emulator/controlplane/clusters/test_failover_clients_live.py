"""A failover with unmodified clients: the AWS CLI, psql and psycopg."""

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

pytestmark = pytest.mark.extended

AWS = str(Path(sys.executable).with_name("aws"))


def run_aws_cli(region: LocalRegion, *arguments: str, service: str = "rds") -> Any:
    """Run the AWS CLI, and return its parsed JSON output."""
    result = run_command(
        [AWS, service, *arguments], env={**region.environment(), "HOME": "/nonexistent"}, timeout=120
    )
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout) if result.stdout else None


@on_each_runtime
@pytest.mark.slow
def test_aws_cli_creates_cluster_fails_over_and_registers_scalable_target(region: LocalRegion) -> None:
    name = unique_name("cli")
    run_aws_cli(
        region,
        "create-db-cluster",
        *("--db-cluster-identifier", name),
        *("--engine", "aurora-postgresql"),
        *("--master-username", MASTER_USERNAME),
        *("--master-user-password", PASSWORD),
    )
    for number in (1, 2, 3):
        run_aws_cli(
            region,
            "create-db-instance",
            *("--db-instance-identifier", f"{name}-{number}"),
            *("--db-cluster-identifier", name),
            *("--db-instance-class", "db.r6g.large"),
            *("--engine", "aurora-postgresql"),
        )
    for number in (1, 2, 3):
        run_aws_cli(region, "wait", "db-instance-available", "--db-instance-identifier", f"{name}-{number}")
    cluster = run_aws_cli(region, "describe-db-clusters", "--db-cluster-identifier", name)["DBClusters"][0]
    psql = ["psql", "-h", cluster["Endpoint"], "-U", MASTER_USERNAME, "-d", "postgres", "-XAtc"]
    sql = "SELECT aurora_db_instance_identifier(), pg_is_in_recovery()"
    result = run_command([*psql, sql], env=region.environment(), timeout=30)
    assert (result.stdout.strip(), result.stderr) == (f"{name}-1|f", "")
    run_aws_cli(
        region,
        "failover-db-cluster",
        *("--db-cluster-identifier", name),
        *("--target-db-instance-identifier", f"{name}-2"),
    )
    eventually(lambda: region.writer_id(name) == f"{name}-2", "failed over")
    region.wait_available(name)
    response = run_aws_cli(
        region,
        "register-scalable-target",
        *("--service-namespace", "rds"),
        *("--resource-id", f"cluster:{name}"),
        *("--scalable-dimension", "rds:cluster:ReadReplicaCount"),
        *("--min-capacity", "1", "--max-capacity", "5"),
        service="application-autoscaling",
    )
    assert response["ScalableTargetARN"].startswith("arn:aws:application-autoscaling:us-west-2:")


@on_each_runtime
def test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed(region: LocalRegion) -> None:
    """The downtime is not asserted here: `aurora-lab bench` measures it."""
    name = region.create_cluster(instances=2)
    checker = WriteChecker(region, region.describe_cluster(name)["Endpoint"])
    with checker.writing():
        region.inject_fault(f"{name}-1", "kill")
        eventually(lambda: region.writer_id(name) == f"{name}-2", "failed over", 20.0)
        checker.wait_for_commits()
    assert checker.session_count > 1
    assert checker.find_violations() == []
    region.wait_available(name)
    assert len(region.describe_instances(name)) == 2
