"""AWS's free plan, on which an Aurora cluster is made with express configuration or not at all (FACTS 8.46).

Such a cluster is serverless, stands in no VPC, and lets nobody in by password (13.12). So few optional cells can do
with one: those whose first line ends with `| or express`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.course.real_aws.plan import EXPRESS, Plan
from aurora_lab.course.real_aws.session import RealAwsError

SERVICE, SERVICE_REGION = "freetier", "us-east-1"
"""Where AWS tells which plan an account has, and the only Region in which it does."""
REFUSAL = "FreeTierRestrictionError"
"""The code with which AWS refuses what the free plan does not have."""
WHAT_IT_MEANS = (
    "This account is on AWS's free plan, which creates Aurora clusters only with express configuration [8.46]: "
    "serverless, outside any VPC, and without a password [13.12]."
)


def on_free_plan(client: Callable[[str, str], Any]) -> bool | None:
    """Whether the account is on it; None if AWS does not tell, as to a user who may not ask."""
    try:
        found = client(SERVICE, SERVICE_REGION).get_account_plan_state()
    except ClientError as error:
        # An account from before there were plans has none.
        return False if error.response["Error"]["Code"] == "ResourceNotFoundException" else None
    except BotoCoreError:
        return None
    return bool(found["accountPlanType"] == "FREE")


def fitting(plan: Plan) -> Plan:
    """The plan as the free plan allows it. Raises RealAwsError, which says why it does not."""
    if plan.or_express:
        return Plan(plan.lesson, (EXPRESS,), or_express=True)
    needs = " and ".join(str(item) for item in plan.items)
    raise RealAwsError(
        f"Nothing was created: lesson {plan.lesson} needs {needs} in a VPC, and your account is on AWS's free plan, "
        "which has only serverless Aurora clusters with express configuration [8.46]. Skip these cells, or upgrade "
        "the account to AWS's paid plan, which bills what you use."
    )


def refused(error: BaseException | None) -> bool:
    """Whether it was the free plan that stopped a cell."""
    return isinstance(error, ClientError) and error.response["Error"].get("Code") == REFUSAL
