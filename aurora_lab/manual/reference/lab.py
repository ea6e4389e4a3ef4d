"""The page of the notebook API: `lab`, its cell magics, and the objects that it returns."""

from collections.abc import Iterator

from aurora_lab.course.display.cards import Card
from aurora_lab.course.lab import Lab
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.plan import PLAN_EXAMPLE
from aurora_lab.course.scenarios.attempts import Attempts
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.drill import DrillScenario
from aurora_lab.course.scenarios.helpers import BackgroundStatement
from aurora_lab.manual.reference.markdown import format_code, format_docstring
from aurora_lab.manual.reference.members import render_members

RESULT_CLASSES = {Card: "card", BackgroundStatement: "statement", Attempts: "attempts"}
"""Other classes that methods return, each with the variable name that stands for an instance."""


def render() -> Iterator[str]:
    yield "# The `lab` API"
    yield format_code(
        'from aurora_lab import lab\n\nlab.check("05.1")\nlab.cluster("shop").writer()', "python"
    )
    yield (
        "The import connects a notebook to the local region, and starts the region if necessary. This page lists "
        "[`lab` itself](#the-lab-object), the [cell magics](#cell-magics), [clusters](#clusters), "
        "[other results](#other-results) and [`lab.aws`](#a-real-aws-account). "
        "A lesson's *scenario* has its workload and faults: `help(scenario)` describes it."
    )
    yield "## The lab object"
    yield from render_members(Lab, "lab", 3)
    yield from _render_magics()
    yield "## Clusters"
    yield format_code('cluster = lab.cluster("shop")', "python")
    yield format_docstring(LabCluster.__doc__)
    yield from render_members(LabCluster, "cluster", 3)
    yield "## Other results"
    yield "`lab.map` and `lab.bill` return objects that a notebook displays as a picture. Other methods return these."
    for cls, receiver in RESULT_CLASSES.items():
        yield f"### `{cls.__name__}`"
        yield format_docstring(cls.__doc__)
        yield from render_members(cls, receiver, 4)
    yield "## A real AWS account"
    yield "`lab.aws` is available after `lab.use_real_aws`. Read [Using a real account](../learners/real-aws.md) first."
    yield from render_members(RealAws, "lab.aws", 3)


def _render_magics() -> Iterator[str]:
    yield "## Cell magics"
    yield "### `%%drill`"
    yield format_code("%%drill CLUSTER [INCIDENT]...")
    yield "The rest of the cell is the program."
    yield format_docstring(DrillScenario.run_drill.__doc__)
    yield "### `%%real_aws`"
    yield format_code("%%real_aws [PLAN]")
    yield (
        "Run the cell on a real AWS account. It is skipped unless you have called `lab.use_real_aws`. The plan has "
        f"the lesson's number and the resources that its cells create, as in {PLAN_EXAMPLE}."
    )
