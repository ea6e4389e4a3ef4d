"""Tests `status` and `psql` for RDS instances, and `status` for serverless instances."""

import re

import pytest

from support import marks
from support.fakes.lab_api import (
    DOMAIN,
    RunCli,
    StubLabApi,
    cluster_status,
    instance_status,
    rds_instance_status,
)

pytestmark = marks.isolated_cli


@pytest.fixture
def sales(region: StubLabApi) -> StubLabApi:
    """A region with a Multi-AZ instance, its read replica, and a cluster."""
    standby = {
        "az": "us-west-2b",
        "synchronous": True,
        "server": "running",
        "lag_ms": 0.0,
        "memory_bytes": 10 * 2**20,
    }
    region.clusters = [cluster_status("shop", instance_status("shop-1", "writer"))]
    region.databases = [
        rds_instance_status("sales", multi_az=True, standby=standby),
        rds_instance_status("copy", role="read replica", source="sales", lag_ms=12.0),
        rds_instance_status("young", status="creating", endpoint=None),
    ]
    return region


@pytest.mark.usefixtures("sales")
def test_status_lists_primary_unnamed_standby_and_read_replica(run_cli: RunCli) -> None:
    output = run_cli("status").stdout
    assert "region 60 MB, servers 88 MB" in output
    for name in ("sales", "copy"):
        assert f"endpoint  {name}.{DOMAIN}  port 5432" in output
    lines = output.splitlines()
    primary, standby, replica = (
        next(line for line in lines if text in line)
        for text in (" primary ", "standby, not readable", "replica of sales")
    )
    assert re.search(r"sales +primary +available +us-west-2a +db.r6g.large +running +- +20 MB", primary)
    assert re.search(r"^ +standby, not readable +synchronous +us-west-2b .* 0 ms +10 MB", standby)
    assert re.search(r"copy +replica of sales +available .* 12 ms +20 MB", replica)


def test_status_shows_acus_and_notes_unenforced_capacity(run_cli: RunCli, region: StubLabApi) -> None:
    awake = {"acus": 4.5, "max": 8.0, "pause": None, "enforced": False}
    paused = {"acus": 0.0, "max": 8.0, "pause": "paused", "enforced": False}
    region.clusters = [
        cluster_status(
            "shop",
            instance_status("shop-1", "writer", serverless=awake),
            instance_status("shop-2", "reader", serverless=paused, server="paused"),
        )
    ]
    output = run_cli("status").stdout
    assert re.search(r"shop-1 .* running .* 4.5 of 8 ", output)
    assert re.search(r"shop-2 .* paused .* 0 of 8 ", output)
    assert "not enforced" in output
    awake["enforced"] = True
    assert "not enforced" not in run_cli("status").stdout


def test_status_lists_rds_instances_if_there_is_no_cluster(run_cli: RunCli, region: StubLabApi) -> None:
    region.databases = [rds_instance_status("sales")]
    output = run_cli("status").stdout
    assert "There is no cluster yet" not in output
    assert f"sales.{DOMAIN}" in output


@pytest.mark.usefixtures("sales")
def test_psql_connects_to_rds_instance_endpoint(run_cli: RunCli, monkeypatch: pytest.MonkeyPatch) -> None:
    executed: list[list[str]] = []
    monkeypatch.setattr("os.execve", lambda _program, command, _environment: executed.append(command))
    assert run_cli("psql", "Sales", "--", "-l").exit_code == 0
    assert executed[0][1:] == ["-h", f"sales.{DOMAIN}", "-p", "5432", "-U", "owner", "-d", "sales", "-l"]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["sales", "reader"], "sales is an RDS DB instance and has one endpoint: leave 'reader' out."),
        (["young"], "young has no endpoint yet: it is creating."),
        (["nosuch"], "There is no cluster 'nosuch'. The clusters are: shop, sales, copy, young."),
    ],
)
@pytest.mark.usefixtures("sales")
def test_psql_with_invalid_target_prints_one_line_error(
    run_cli: RunCli, arguments: list[str], message: str
) -> None:
    result = run_cli("psql", *arguments)
    assert result.exit_code == 1
    assert message in result.stderr
    assert len(result.stderr.splitlines()) == 1
