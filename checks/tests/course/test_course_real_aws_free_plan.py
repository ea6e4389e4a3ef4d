"""On AWS's free plan an optional cell asks for express configuration, or says why it cannot work, and makes nothing."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from click.testing import CliRunner, Result

from aurora_lab.cli.main import main
from aurora_lab.cli.region import aws as commands
from aurora_lab.course.lesson_source import REAL_AWS
from aurora_lab.course.places import find_places
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.cell_magic import RealAwsMagic
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.plan import magic_arguments, parse_plan, read_notebook_plan
from support.course.lesson_sources import load_source, real_aws_lessons
from support.fakes.aws_account import ADA, BOB, FakeAccount, make_client_error

pytestmark = pytest.mark.usefixtures("no_network")

PLAIN, EITHER = "03 | 2 Aurora db.t4g.medium", "05 | 1 Aurora db.t4g.medium | or express"


def cells_of(account: FakeAccount, run: Callable[[str], Any]) -> tuple[RealAwsMagic, RealAws]:
    cells, aws = RealAwsMagic(run, account.printed.append), account.open()
    cells.enable_account(aws)
    return cells, aws


@pytest.mark.parametrize(
    ("plan", "free"),
    [("FREE", True), ("PAID", False), ("ResourceNotFoundException", False), ("AccessDenied", None)],
)
def test_the_plan_is_asked_of_aws(plan: str, free: bool | None) -> None:
    assert FakeAccount(plan=plan).open().is_free_plan is free


def test_a_cell_that_needs_more_makes_nothing_and_says_why() -> None:
    cells, _aws = cells_of(FakeAccount(plan="FREE"), lambda _source: pytest.fail("it ran"))
    with pytest.raises(
        RealAwsError,
        match=r"^Nothing was created: lesson 03 needs 2 x Aurora db.t4g.medium in a VPC.*free plan",
    ) as raised:
        cells.run_cell(PLAIN, "spend()")
    assert "upgrade the account" in str(raised.value)


def test_a_cell_that_can_do_with_less_is_told_so_and_priced() -> None:
    account = FakeAccount(plan="FREE")
    seen: list[bool] = []
    cells, aws = cells_of(account, lambda _source: seen.append(aws.express))
    cells.run_cell(EITHER, "spend()")
    assert seen == [True]
    assert (
        "  1 x Aurora serverless with express configuration, up to 4 ACUs: $0.480 an hour"
        in account.printed[1]
    )
    assert "AWS's free plan pays for it from your credits [8.46]." in account.printed


def test_what_aws_does_not_tell_is_learnt_from_its_refusal() -> None:
    account = FakeAccount(plan="AccessDenied")
    seen: list[bool] = []

    def run(_source: str) -> None:
        seen.append(aws.express)
        if not aws.express:
            raise make_client_error("FreeTierRestrictionError", "CreateDBCluster")

    cells, aws = cells_of(account, run)
    with pytest.raises(RealAwsError, match=r"free plan.*Run this cell again: it then asks for one"):
        cells.run_cell(EITHER, "spend()")
    cells.run_cell(EITHER, "spend()")
    assert seen == [False, True]
    with pytest.raises(RealAwsError, match="Nothing was created"):
        cells.run_cell(PLAIN, "spend()")


@pytest.mark.parametrize("lesson", real_aws_lessons())
def test_a_lesson_asks_for_an_express_cluster_where_its_plan_says_that_it_can(lesson: str) -> None:
    plan = read_notebook_plan(find_places().notebook_path(lesson))
    assert plan is not None
    code = "".join(cell.source for cell in load_source(lesson).cells if cell.role == REAL_AWS)
    assert ("WithExpressConfiguration=True" in code) is plan.allows_express
    assert plan.allows_express is (lesson == "05")


@pytest.mark.parametrize("line", ["05 | or express", "05 | or express | 1 Aurora db.t4g.medium"])
def test_a_plan_still_has_to_say_what_it_makes(line: str) -> None:
    with pytest.raises(RealAwsError, match="write it as"):
        parse_plan(line)
    assert parse_plan(magic_arguments(f"%%real_aws {EITHER}")).allows_express


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch) -> Callable[..., Result]:
    def run(account: FakeAccount, *arguments: str, answer: str = "") -> Result:
        monkeypatch.setattr(commands, "open_account", lambda _asked, **_settings: account.open())
        monkeypatch.setattr(RealAws, "engine_version", lambda *_: "17.9")
        return CliRunner().invoke(main, ["aws", *arguments], input=answer)

    return run


def test_the_check_says_which_plan_it_is(command: Callable[..., Result]) -> None:
    assert "is on AWS's free plan" in command(FakeAccount(plan="FREE"), "check").output
    assert "freetier:GetAccountPlanState" in command(FakeAccount(plan="AccessDenied"), "check").output
    assert "free plan" not in command(FakeAccount(), "check").output


def test_the_terminal_asks_and_removes_what_is_yours(
    command: Callable[..., Result], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("time.sleep", lambda _seconds: None)
    account = FakeAccount()
    account.home.add_cluster("aurora-lab-05", ADA)
    account.home.add_cluster("bobs", BOB)
    account.home.add_cluster("old")
    declined = command(account, "teardown", answer="n\n")
    assert (declined.exit_code, "Nothing was removed" in declined.output) == (1, True)
    assert "aurora-lab-05" in account.home.resource_names()
    agreed = command(account, "teardown", answer="y\n")
    assert (agreed.exit_code, account.home.resource_names()) == (0, {"bobs", "bobs-1", "old", "old-1"}), (
        agreed.output
    )
    assert "teardown --region us-east-1 --unnamed" in agreed.output
    agreed = command(account, "teardown", "--unnamed", "--yes")
    assert (agreed.exit_code, account.home.resource_names()) == (0, {"bobs", "bobs-1"}), agreed.output
