"""Marks for further cases of a part on real servers, which `uv run pytest` runs only where that part is changed.

A part's main case has no such mark. Nor has the only quick proof of a promise: that no commit is lost, that stored
data opens, that programs keep working, or that a guard holds.
"""

from __future__ import annotations

import pytest


def _of(part: str, *files: str) -> pytest.MarkDecorator:
    return pytest.mark.ci(f"more of {part}", unless=files)


blue_green = _of(
    "blue/green deployments",
    "aurora_lab/emulator/controlplane/blue_green/",
    "aurora_lab/emulator/dataplane/logical_replication.py",
)
clusters = _of(
    "clusters",
    "aurora_lab/emulator/controlplane/clusters/",
    "aurora_lab/emulator/controlplane/controllers/",
    "aurora_lab/emulator/controlplane/branches.py",
    "aurora_lab/emulator/dataplane/",
)
drill = _of("the drill", "aurora_lab/testing/drill/", "aurora_lab/cli/drill.py")
dsql = _of("DSQL", "aurora_lab/emulator/controlplane/dsql/", "aurora_lab/emulator/controlplane/pgwire/")
experiments = _of(
    "the lessons' experiments",
    "aurora_lab/course/scenarios/",
    "aurora_lab/course/lab.py",
    "aurora_lab/course/waiting.py",
)
grading = _of("grading", "aurora_lab/grader/", "aurora_lab/cli/learning/points")
mysql = _of(
    "MySQL",
    "aurora_lab/emulator/dataplane/mysql/",
    "aurora_lab/emulator/runtime/mysql/",
    "aurora_lab/emulator/controlplane/engines/",
    "aurora_lab/emulator/controlplane/clusters/backtrack",
)
night = _of("the night on call", "aurora_lab/course/shift/", "aurora_lab/grader/shift.py")
proxies = _of(
    "RDS Proxy", "aurora_lab/emulator/controlplane/proxies/", "aurora_lab/emulator/controlplane/pgwire/"
)
rds = _of(
    "RDS instances",
    "aurora_lab/emulator/controlplane/rds_instances/",
    "aurora_lab/emulator/controlplane/snapshots.py",
    "aurora_lab/emulator/dataplane/rds_",
)
servers = _of("a cluster's servers", "aurora_lab/emulator/dataplane/")
upgrades = _of(
    "upgrades",
    "aurora_lab/emulator/controlplane/clusters/upgrades.py",
    "aurora_lab/emulator/dataplane/upgrading.py",
    "aurora_lab/emulator/dataplane/upgrade_",
)


def slow(*paths: str) -> pytest.MarkDecorator:
    """For a test that every CI run makes, but that doesn't fit into ten minutes unless `paths` are being changed."""
    return pytest.mark.ci("slow tests of unchanged code", every=1, unless=paths)
