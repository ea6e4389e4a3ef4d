"""Marks for further cases of a part on real servers, which `uv run pytest` runs only where that part is changed.

A part's main case has no such mark. Nor has the only quick proof of a promise: that no commit is lost, that stored
data opens, that programs keep working, or that a guard holds.
"""

from __future__ import annotations

import pytest

REGION, CLUSTER, COURSE = "aurora_lab/region/", "aurora_lab/cluster/", "aurora_lab/course/"


def _of(part: str, *files: str) -> pytest.MarkDecorator:
    return pytest.mark.ci(f"more of {part}", unless=files)


blue_green = _of("blue/green deployments", f"{REGION}blue_green/", f"{CLUSTER}logical_copy.py")
clusters = _of("clusters", f"{REGION}clusters/", f"{REGION}workers/", f"{REGION}branches.py", CLUSTER)
drill = _of("the drill", "aurora_lab/programs/drill/", "aurora_lab/cli/drill.py")
dsql = _of("DSQL", f"{REGION}dsql/", f"{REGION}protocol/")
experiments = _of("the lessons' experiments", f"{COURSE}stages/", f"{COURSE}lab.py", f"{COURSE}waiting.py")
grading = _of("grading", f"{COURSE}grading/", "aurora_lab/cli/learning/points")
mysql = _of(
    "MySQL",
    f"{CLUSTER}mysql/",
    "aurora_lab/runtime/mysql/",
    f"{REGION}engines/",
    f"{REGION}clusters/backtrack",
)
night = _of("the night on call", f"{COURSE}night/", f"{COURSE}grading/night.py")
proxies = _of("RDS Proxy", f"{REGION}proxies/", f"{REGION}protocol/")
rds = _of("RDS instances", f"{REGION}databases/", f"{REGION}snapshots.py", f"{CLUSTER}database.py")
servers = _of("a cluster's servers", CLUSTER)
upgrades = _of("upgrades", f"{REGION}clusters/upgrades.py", f"{CLUSTER}upgrading.py")


def slow(*paths: str) -> pytest.MarkDecorator:
    """For a test that every CI run makes, but that doesn't fit into ten minutes unless `paths` are being changed."""
    return pytest.mark.ci("slow tests of unchanged code", every=1, unless=paths)
