"""Marks for secondary tests on real servers. `uv run pytest` runs them only if their component has changed.

Don't put such a mark on a component's main test, or on the only fast test of a guarantee. Examples of guarantees: no
commit is lost, stored data can be opened, users' programs keep working, and safety checks work.
"""

from __future__ import annotations

import pytest


def _ci_unless_changed(component: str, *paths: str) -> pytest.MarkDecorator:
    return pytest.mark.ci(f"extra tests of {component}", unless=paths)


blue_green = _ci_unless_changed(
    "blue/green deployments",
    "aurora_lab/emulator/controlplane/blue_green/",
    "aurora_lab/emulator/dataplane/logical_replication.py",
)
clusters = _ci_unless_changed(
    "clusters",
    "aurora_lab/emulator/controlplane/clusters/",
    "aurora_lab/emulator/controlplane/controllers/",
    "aurora_lab/emulator/controlplane/branches.py",
    "aurora_lab/emulator/dataplane/",
)
console = _ci_unless_changed("the console", "aurora_lab/console/")
drill = _ci_unless_changed("the drill", "aurora_lab/testing/drill/", "aurora_lab/cli/drill.py")
dsql = _ci_unless_changed(
    "DSQL", "aurora_lab/emulator/controlplane/dsql/", "aurora_lab/emulator/controlplane/pgwire/"
)
experiments = _ci_unless_changed(
    "the lessons' experiments",
    "aurora_lab/course/scenarios/",
    "aurora_lab/course/lab.py",
    "aurora_lab/course/scenarios/waiting.py",
)
grading = _ci_unless_changed("grading", "aurora_lab/grader/", "aurora_lab/cli/learning/points")
mysql = _ci_unless_changed(
    "MySQL",
    "aurora_lab/emulator/dataplane/mysql/",
    "aurora_lab/emulator/runtime/mysql/",
    "aurora_lab/emulator/controlplane/engines/",
    "aurora_lab/emulator/controlplane/clusters/backtrack",
)
shift = _ci_unless_changed("the on-call shift", "aurora_lab/course/shift/", "aurora_lab/grader/shift.py")
proxies = _ci_unless_changed(
    "RDS Proxy", "aurora_lab/emulator/controlplane/proxies/", "aurora_lab/emulator/controlplane/pgwire/"
)
rds_instances = _ci_unless_changed(
    "RDS instances",
    "aurora_lab/emulator/controlplane/rds_instances/",
    "aurora_lab/emulator/controlplane/snapshots.py",
    "aurora_lab/emulator/dataplane/rds_",
)
servers = _ci_unless_changed("a cluster's servers", "aurora_lab/emulator/dataplane/")
upgrades = _ci_unless_changed(
    "upgrades",
    "aurora_lab/emulator/controlplane/clusters/upgrades.py",
    "aurora_lab/emulator/dataplane/upgrading.py",
    "aurora_lab/emulator/dataplane/upgrade_",
)


def slow(*paths: str) -> pytest.MarkDecorator:
    """Mark a test that every CI run includes, but that is too slow for the ten-minute local run.

    It runs locally only if something under `paths` has changed.
    """
    return pytest.mark.ci("slow tests of unchanged code", every=1, unless=paths)


isolated_cli = pytest.mark.usefixtures("home", "course", "workspace")
"""Runs a test of a command with a temporary home, course and workspace. The fixtures are in `cli/conftest.py`."""
