"""Tests `%%real_aws` cells and `aurora-lab aws` on AWS's free plan, which requires express configuration."""

import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest
from click.testing import CliRunner, Result

from aurora_lab.cli.main import main
from aurora_lab.cli.region import aws as commands
from aurora_lab.course.formats.lesson_source import REAL_AWS
from aurora_lab.course.places import find_places
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.cell_magic import RealAwsMagic
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.plan import magic_arguments, parse_plan, read_notebook_plan
from support.course.lesson_sources import load_source, real_aws_lessons
from support.fakes.aws import aws_error
from support.fakes.aws_account import ADA, BOB, FakeAccount
from support.fakes.script import patch_everywhere

pytestmark = pytest.mark.usefixtures("no_network")

VPC_PLAN, EXPRESS_PLAN = "03 | 2 Aurora db.t4g.medium", "05 | 1 Aurora db.t4g.medium | or express"


def enabled_magic(account: FakeAccount, run: Callable[[str], Any]) -> tuple[RealAwsMagic, RealAws]:
    magic, aws = RealAwsMagic(run, account.printed.append), account.open()
    magic.enable_account(aws)
    return magic, aws


@pytest.mark.parametrize(
    ("plan", "expected"),
    [("FREE", True), ("PAID", False), ("ResourceNotFoundException", False), ("AccessDenied", None)],
)
def test_is_free_plan_reflects_account_plan_state(plan: str, expected: bool | None) -> None:
    assert FakeAccount(plan=plan).open().is_free_plan is expected


def test_cell_needing_vpc_is_not_run_on_free_plan() -> None:
    magic, _aws = enabled_magic(FakeAccount(plan="FREE"), lambda _source: pytest.fail("it ran"))
    with pytest.raises(
        RealAwsError,
        match=r"^Nothing was created: lesson 03 needs 2 x Aurora db.t4g.medium in a VPC.*free plan",
    ) as raised:
        magic.run_cell(VPC_PLAN, "spend()")
    assert "upgrade the account" in str(raised.value)


@pytest.mark.parametrize("line", [VPC_PLAN, EXPRESS_PLAN])
def test_upgrade_to_paid_plan_is_noticed_by_the_next_run(line: str) -> None:
    account = FakeAccount(plan="FREE")
    express_values: list[bool] = []
    magic, aws = enabled_magic(account, lambda _source: express_values.append(aws.express))
    with suppress(RealAwsError):
        magic.run_cell(line, "spend()")
    account.plan = "PAID"
    magic.run_cell(line, "spend()")
    assert express_values[-1] is False


def test_upgrade_is_noticed_if_only_a_refusal_revealed_the_free_plan() -> None:
    refusals = [aws_error("FreeTierRestrictionError", operation="CreateDBCluster")]

    def run(source: str) -> None:
        if refusals:
            raise refusals.pop()
        ran.append(source)

    ran: list[str] = []
    magic, _aws = enabled_magic(FakeAccount(plan="AccessDenied"), run)
    with pytest.raises(RealAwsError, match="upgrade the account"):
        magic.run_cell(VPC_PLAN, "spend()")
    magic.run_cell(VPC_PLAN, "spend()")
    assert ran == ["spend()"]


def test_cell_allowing_express_uses_and_prices_it_on_free_plan() -> None:
    account = FakeAccount(plan="FREE")
    express_values: list[bool] = []
    magic, aws = enabled_magic(account, lambda _source: express_values.append(aws.express))
    magic.run_cell(EXPRESS_PLAN, "spend()")
    assert express_values == [True]
    assert (
        "  1 x Aurora serverless with express configuration, up to 4 ACUs: $0.480 an hour"
        in account.printed[1]
    )
    assert "AWS's free plan pays for it from your credits [8.46]." in account.printed


def test_free_plan_is_inferred_from_free_tier_restriction_error() -> None:
    account = FakeAccount(plan="AccessDenied")
    express_values: list[bool] = []

    def run(_source: str) -> None:
        express_values.append(aws.express)
        if not aws.express:
            raise aws_error("FreeTierRestrictionError", operation="CreateDBCluster")

    magic, aws = enabled_magic(account, run)
    with pytest.raises(RealAwsError, match=r"free plan.*Run this cell again to create such a cluster"):
        magic.run_cell(EXPRESS_PLAN, "spend()")
    magic.run_cell(EXPRESS_PLAN, "spend()")
    assert express_values == [False, True]
    with pytest.raises(RealAwsError, match="Nothing was created"):
        magic.run_cell(VPC_PLAN, "spend()")


@pytest.mark.parametrize("lesson", real_aws_lessons())
def test_only_lesson_05_allows_and_requests_express_configuration(lesson: str) -> None:
    plan = read_notebook_plan(find_places().notebook_path(lesson))
    assert plan is not None
    code = "".join(cell.source for cell in load_source(lesson).cells if cell.role == REAL_AWS)
    assert ("WithExpressConfiguration=True" in code) is plan.allows_express
    assert plan.allows_express is (lesson == "05")


@pytest.mark.parametrize("line", ["05 | or express", "05 | or express | 1 Aurora db.t4g.medium"])
def test_parse_plan_requires_items_before_or_express(line: str) -> None:
    with pytest.raises(RealAwsError, match="write it as"):
        parse_plan(line)
    assert parse_plan(magic_arguments(f"%%real_aws {EXPRESS_PLAN}")).allows_express


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch) -> Callable[..., Result]:
    def run(account: FakeAccount, *arguments: str, answer: str = "") -> Result:
        monkeypatch.setattr(commands, "open_account", lambda _options, **_settings: account.open())
        monkeypatch.setattr(RealAws, "engine_version", lambda *_: "17.9")
        return CliRunner().invoke(main, ["aws", *arguments], input=answer)

    return run


def test_aws_check_reports_free_plan_or_missing_permission(command: Callable[..., Result]) -> None:
    assert "is on AWS's free plan" in command(FakeAccount(plan="FREE"), "check").output
    assert "freetier:GetAccountPlanState" in command(FakeAccount(plan="AccessDenied"), "check").output
    assert "free plan" not in command(FakeAccount(), "check").output


def test_aws_teardown_asks_and_removes_only_own_resources(
    command: Callable[..., Result], monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_everywhere(monkeypatch, time, sleep=lambda _seconds: None)
    account = FakeAccount()
    account.home.add_cluster("aurora-lab-05", ADA)
    account.home.add_cluster("bobs", BOB)
    account.home.add_cluster("old")
    declined = command(account, "teardown", answer="n\n")
    assert (declined.exit_code, "Nothing was removed" in declined.output) == (1, True)
    assert "aurora-lab-05" in account.home.resource_names()
    confirmed = command(account, "teardown", answer="y\n")
    assert (confirmed.exit_code, account.home.resource_names()) == (0, {"bobs", "bobs-1", "old", "old-1"}), (
        confirmed.output
    )
    assert "teardown --region us-east-1 --unnamed" in confirmed.output
    confirmed = command(account, "teardown", "--unnamed", "--yes")
    assert (confirmed.exit_code, account.home.resource_names()) == (0, {"bobs", "bobs-1"}), confirmed.output
