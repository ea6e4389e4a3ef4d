"""Tests every line that `aurora-lab status` prints for a region's status."""

import io

import pytest
from rich.console import Console

from aurora_lab.cli.region.status_tables import print_status
from support.fakes.lab_api import DOMAIN, StubLabApi, cluster_status, instance_status, rds_instance_status

SUMMARY_LINES = 6
COLORS = {"red": "\x1b[31m", "green": "\x1b[32m", "yellow": "\x1b[33m"}


def render(width=200, colors=None, **fields):
    state = {**StubLabApi().respond("status"), "url": "URL", "pid": 7, **fields}
    console = Console(file=io.StringIO(), width=width, color_system=colors, highlight=False, no_color=False)
    print_status(state, console)
    return [" ".join(line.split()) for line in console.file.getvalue().splitlines()]


def volume(*states, **fields):
    nodes = [
        {"id": name, "az": f"zone-{name[0]}", "state": state, "scl": 16, "memory_bytes": 2**20}
        for name, state in zip(("b1", "a1", "a2"), states, strict=True)
    ]
    return {
        "nodes": nodes,
        "write_quorum": True,
        "read_quorum": True,
        "epoch": 4,
        "vcl": 255,
        "vdl": 254,
        **fields,
    }


def test_cluster_is_shown_with_endpoints_instances_problems_and_volume():
    shop = cluster_status(
        "shop",
        instance_status("shop-1", "writer", lag_ms=9, tier=0),
        instance_status("shop-2", "reader", problem="The disk is full."),
        {"id": "shop-3", "role": "reader", "status": "creating", "server": "starting"},
        custom=[{"endpoint": "reports"}],
        volume=volume("in-sync", "killed", "in-sync"),
    )
    assert render(clusters=[shop]) == [
        "Region us-west-2 at URL, process 7",
        "Version 0.1.0",
        "Runtime embedded: no container engine answers; PostgreSQL 17.10",
        "Lab clock 2026-01-02 03:04:05 UTC, documented durations pass 10 times faster",
        "Memory region 60 MB, servers 36 MB",
        "Endpoints every name can be reached at 127.0.0.1:5499",
        "",
        "Cluster shop Aurora PostgreSQL 17.10 available",
        "The disk is full.",
        f"writer endpoint shop.cluster-{DOMAIN} port 5432",
        f"reader endpoint shop.cluster-ro-{DOMAIN}",
        "custom endpoint reports",
        "instance role status AZ tier class server lag memory",
        "shop-1 writer available us-west-2a 0 db.r6g.large running - 18 MB",
        "shop-2 reader available us-west-2a 1 db.r6g.large running 3 ms 18 MB",
        "shop-3 reader creating - - - starting - -",
        "volume 2 of 3 storage nodes in sync, commits succeed, epoch 4",
        "PGCL = VCL 0/FF, VDL 0/FE; memory 3 MB",
        "zone-a a1 killed 0/10 a2 in-sync 0/10",
        "zone-b b1 in-sync 0/10",
    ]


@pytest.mark.parametrize(
    ("shown", "summary", "line_count"),
    [
        (volume("idle", "idle", "idle"), "no writer is running; the storage nodes keep the WAL", 2),
        (
            volume("in-sync", "idle", "cut", write_quorum=False, read_quorum=False),
            "1 of 3 storage nodes in sync, but 4 are needed, so commits wait; "
            "no read quorum: a writer that fails now cannot be replaced",
            4,
        ),
    ],
)
def test_volume_says_why_commits_do_not_succeed(shown, summary, line_count):
    assert (
        render(clusters=[cluster_status("shop", volume=shown)])[-line_count] == f"volume {summary}, epoch 4"
    )


@pytest.mark.parametrize(("width", "columns"), [(100, "AZ tier class"), (99, "tier")])
def test_narrow_terminal_gets_fewer_columns(width, columns):
    lines = render(width, clusters=[cluster_status("shop", instance_status("shop-1", "writer"))])
    assert lines[-2] == f"instance role status {columns} server lag memory"


def test_dsql_cluster_alone_is_shown_with_its_problem():
    dsql = {"id": "abc", "status": "ACTIVE", "endpoint": "host", "port": 5499, "problem": "It is stuck."}
    assert render(dsql=[dsql])[SUMMARY_LINES:] == [
        "",
        "Aurora DSQL cluster abc ACTIVE",
        "It is stuck.",
        "endpoint host port 5499",
    ]


def test_new_rds_instance_is_shown_without_an_endpoint_and_with_its_unfinished_standby():
    standby = {"synchronous": False, "az": "us-west-2b", "server": "starting"}
    sales = rds_instance_status("sales", endpoint=None, standby=standby, problem="It is stuck.")
    assert render(databases=[sales])[SUMMARY_LINES + 1 :] == [
        "RDS DB instances",
        "endpoint - port 5432",
        "instance role status AZ class server lag memory",
        "sales primary available us-west-2a db.r6g.large running - 20 MB",
        "standby, not readable being made us-west-2b db.r6g.large starting - -",
        "It is stuck.",
    ]


def test_summary_leaves_out_what_an_older_region_does_not_report():
    assert render(clock=None, runtime_reason=None, memory_bytes=None)[2:5] == [
        "Runtime embedded; PostgreSQL 17.10",
        "Lab clock documented durations pass 10 times faster",
        "Memory region -, servers 0 MB",
    ]


@pytest.mark.parametrize(
    ("color", "statuses"),
    [
        ("green", "available ACTIVE running synchronous in-sync"),
        (
            "red",
            "killed paused cut destroyed failed stopped storage-full inaccessible-encryption-credentials",
        ),
        ("yellow", "creating modifying"),
    ],
)
def test_color_tells_healthy_failed_and_changing_apart(color, statuses):
    for status in statuses.split():
        title = render(colors="standard", dsql=[{"id": "abc", "status": status}])[-2]
        assert f"{COLORS[color]}{status}" in title
