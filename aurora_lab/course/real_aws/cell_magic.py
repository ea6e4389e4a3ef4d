"""The `%%real_aws` cell magic, which shows a cell's price and runs it only after the learner has opted in."""

from collections.abc import Callable

from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.free_plan import FREE_PLAN_EXPLANATION, adapt_to_free_plan, is_free_plan_error
from aurora_lab.course.real_aws.plan import LessonPlan, parse_plan

OPT_IN_HINT = 'lab.use_real_aws("PROFILE"), with a profile of your own'


class RealAwsMagic:
    """The `%%real_aws` cell magic. It skips cells until `lab.use_real_aws` has been called in this kernel."""

    def __init__(self, run: Callable[[str], None], print_line: LineWriter) -> None:
        self._run = run
        self._print = print_line
        self._aws: RealAws | None = None
        self._plan: LessonPlan | None = None
        """The most recent plan (the resources to create) that a cell declared in its `%%real_aws` line."""
        self._was_refused = False
        """Whether AWS refused the last cell for the free plan. It may not report that plan in any other way."""

    @property
    def aws(self) -> RealAws:
        """The enabled account. Raise RealAwsError if there is none."""
        if self._aws is None:
            raise RealAwsError(f"This needs a real AWS account: enable one with {OPT_IN_HINT}.")
        return self._aws

    def enable_account(self, aws: RealAws) -> None:
        """Run `%%real_aws` cells on this account from now on."""
        self._aws = aws

    def run_cell(self, line: str, source: str) -> None:
        """Run a cell, or print why it is skipped. `line` is empty, or a plan in the format of `parse_plan`.

        Raise RealAwsError if the cell fails. By then, the notebook has shown the cell's own exception.
        """
        plan = parse_plan(line) if line.strip() else None
        if self._aws is None:
            price = "" if plan is None else f" and cost {plan.price_summary}"
            self._print(
                f"Skipped: this cell would use a real AWS account{price}. To run it, first call {OPT_IN_HINT}."
            )
            return
        if plan is not None:
            if not self._was_refused:
                self._aws.forget_plan()
            self._was_refused = False
            for price_line in self._aws.describe_price(self._aws.adapt_plan(plan)):
                self._print(price_line)
            self._aws.begin(plan)
            self._aws.prepare_account()
            self._plan = plan
        try:
            self._run(source)
        except BaseException as error:  # includes the learner's KeyboardInterrupt
            if is_free_plan_error(error) and self._plan is not None and not self._aws.express:
                self._aws.is_free_plan = True
                adapt_to_free_plan(self._plan)
                self._was_refused = True
                raise RealAwsError(
                    f"{FREE_PLAN_EXPLANATION} Run this cell again to create such a cluster."
                ) from error
            raise RealAwsError(self._aws.describe_failure(error)) from error
