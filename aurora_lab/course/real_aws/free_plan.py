"""AWS's free plan, which allows Aurora clusters only with express configuration (FACTS 8.46).

Such a cluster is serverless, is outside any VPC, and has no password authentication (FACTS 13.12). Few optional cells
work with one: only those whose first line ends with `| or express`.
"""

from collections.abc import Callable
from typing import Any

from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.course.display.error_advice import error_code
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.plan import EXPRESS_ITEM, LessonPlan

# The service that reports an account's plan, and the only Region that offers it.
SERVICE = "freetier"
SERVICE_REGION = "us-east-1"

RESTRICTION_ERROR_CODE = "FreeTierRestrictionError"
"""AWS's error code for a request that the free plan doesn't allow."""
FREE_PLAN_EXPLANATION = (
    "This account is on AWS's free plan, which creates Aurora clusters only with express configuration [8.46]: "
    "serverless, outside any VPC, and without a password [13.12]."
)


def is_on_free_plan(create_client: Callable[[str, str], Any]) -> bool | None:
    """Return whether the account is on the free plan, or None if the request fails, as it does without permission."""
    try:
        response = create_client(SERVICE, SERVICE_REGION).get_account_plan_state()
    except ClientError as error:
        # Accounts that predate the plans have none.
        return False if error_code(error) == "ResourceNotFoundException" else None
    except BotoCoreError:
        return None
    return bool(response["accountPlanType"] == "FREE")


def adapt_to_free_plan(plan: LessonPlan) -> LessonPlan:
    """Return the express variant of a lesson's plan. Raise RealAwsError if it has none."""
    if plan.allows_express:
        return LessonPlan(plan.lesson, (EXPRESS_ITEM,), allows_express=True)
    needs = " and ".join(str(item) for item in plan.items)
    raise RealAwsError(
        f"Nothing was created: lesson {plan.lesson} needs {needs} in a VPC, and your account is on AWS's free plan, "
        "which allows only serverless Aurora clusters with express configuration [8.46]. Skip these cells, or upgrade "
        "the account to AWS's paid plan, which bills what you use."
    )


def is_free_plan_error(error: BaseException | None) -> bool:
    return error is not None and error_code(error) == RESTRICTION_ERROR_CODE
