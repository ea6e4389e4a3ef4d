from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster
from .common import (
    CLUSTER,
    CLUSTER_TYPE,
    LIFECYCLE,
    SAFE_CHANGES,
    cluster_cell,
    require_resource,
    require_safe_plan,
)

_FIRST_VERSION = "17.10"


@exercise(
    "21.5",
    "Accept the upgrade",
    variables=["drift_plan", "resource_id"],
    needs=("21.1", "21.2"),
    hints=[
        "Aurora can't downgrade, so the file has to match the cluster.",
        "The output of the failed apply shows both versions. The cluster runs the one before the arrow.",
        "Set `engine_version` to the running version, in quotes.",
    ],
    wrong={
        "downgrade": Wrong(
            cluster_cell(*SAFE_CHANGES, "apply_immediately = true", LIFECYCLE),
            "Aurora can't go back to an older version. Put the running version in your file.",
        ),
        "upgrade": Wrong(
            cluster_cell(*SAFE_CHANGES, LIFECYCLE, version='"18.6"'),
            "That is another upgrade, which you should test first, as in lesson 15. For now, just make the "
            "file match the cluster.",
        ),
        "invalid": Wrong(
            cluster_cell(*SAFE_CHANGES, LIFECYCLE, version="'17.11'"),
            "The error in the plan's output names the line. In a `.tf` file, a line has the form "
            '`name = "value"`, with double quotes.',
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Terraform tries to make the cluster match the file, and Aurora can't downgrade. Every apply fails with this "
        "error until somebody edits the file [20.5].",
        tempting="**a**. An automatic upgrade is allowed, so people expect Terraform to know about it.",
        ask="Would you rather turn automatic upgrades off, or have Terraform ignore the version?",
        question="AWS has upgraded your cluster to 17.11, but your Terraform file says 17.10. What does an apply do?",
    ),
)
def check_version(region: RegionView, evidence: Evidence) -> Passed:
    """Accept the running version, only its major version, or `ignore_changes`."""
    plan, shop = require_safe_plan(region, evidence, "drift_plan")
    running = require_cluster(region, CLUSTER)["EngineVersion"]
    if running == _FIRST_VERSION:
        raise Mistake(
            "not-upgraded",
            f"`{CLUSTER}` still runs {running}.",
            "The cluster runs the next minor version.",
            "Run the cell with `shop.start_minor_upgrade()`, and then your answer and the plan.",
        )
    resource = require_resource(plan, CLUSTER_TYPE)
    if "engine_version" not in resource["arguments"]:
        raise Mistake(
            "no-version",
            "Your file has no `engine_version`.",
            "A version that matches the cluster.",
            "Without one, a new cluster from this file would get AWS's default version, which may be another major "
            "version. Add the line.",
        )
    planned = str(resource["values"].get("engine_version"))
    if not _numbers(planned):
        raise Mistake(
            "not-a-version",
            f"The plan sets the version to `{planned}`.",
            "The version number that the cluster runs now.",
            "AWS only accepts a version number here. Copy it from the output of the upgrade.",
        )
    if not f"{running}.".startswith(f"{planned}."):
        raise Mistake(
            "downgrade" if _numbers(planned) < _numbers(running) else "upgrade",
            f"The plan changes the version from {running} to {planned}.",
            "The plan leaves the version as it is.",
        )
    return Passed(f"The plan leaves the cluster on {running}. {shop}")


def _numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".") if part.isdecimal()]
