"""Tests the plan in the first line of a `%%real_aws` cell, and the prices that are shown for it."""

import pytest

from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.plan import EXPRESS_ITEM, LessonPlan, parse_plan

MIXED = "02 | 2 RDS Multi-AZ db.t4g.medium 20 GB | 1 RDS db.t4g.medium 730 GB | 2 Aurora db.t4g.medium"


@pytest.mark.parametrize(
    ("plan", "region"),
    [(parse_plan(MIXED), "eu-west-1"), (LessonPlan("03", (EXPRESS_ITEM,)), "us-east-1")],
    ids=["provisioned elsewhere", "express"],
)
def test_lines_give_each_price_with_its_source(assert_expected, plan: LessonPlan, region: str) -> None:
    assert_expected("\n".join([*plan.format_lines(region, 1.5, "tear down"), plan.price_summary]))


def test_plan_may_cost_exactly_its_budget() -> None:
    plan = parse_plan(MIXED)
    plan.require_within_budget(0.5, plan.hourly_cost / 2)
    with pytest.raises(RealAwsError, match="more than the budget"):
        plan.require_within_budget(0.51, plan.hourly_cost / 2)
