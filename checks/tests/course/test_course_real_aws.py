"""Optional cells on a real account: off until asked for, their price said first, and never over the budget."""

from __future__ import annotations

import math
import re
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.stub import Stubber
from IPython.core.interactiveshell import InteractiveShell

from aurora_lab.course.cards import Status
from aurora_lab.course.checker import CheckerClient
from aurora_lab.course.facts import load_facts
from aurora_lab.course.lab import Lab
from aurora_lab.course.lesson_source import REAL_AWS, SourceCell
from aurora_lab.course.places import find_places
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.cell_magic import RealAwsMagic
from aurora_lab.course.real_aws.errors import CredentialsError, RealAwsError
from aurora_lab.course.real_aws.owners import identify_owner
from aurora_lab.course.real_aws.plan import (
    AURORA_PRICES,
    MAGIC,
    RDS_PRICES,
    RDS_STORAGE_PRICE,
    magic_arguments,
    parse_plan,
    read_notebook_plan,
)
from aurora_lab.emulator.controlplane.home import Home
from support.course.aws_environment import patch_lab_shell
from support.course.lesson_sources import load_source, real_aws_lessons
from support.fakes.aws_account import ADA

pytestmark = pytest.mark.usefixtures("no_network")

PLAN = "05 | 1 Aurora db.t4g.medium"
PLACES = find_places()

LESSONS = real_aws_lessons()


def account(**settings: Any) -> RealAws:
    """An account that nothing is sent to: whose it is, and its plan, are known."""
    session = boto3.Session("key", "secret", region_name=settings.pop("region", "us-east-1"))
    found = RealAws(session, **settings)
    found.__dict__.update(_owner=identify_owner(ADA), is_free_plan=False)
    found.skip_preflight()
    return found


def optional_cells(lesson: str) -> list[SourceCell]:
    """The lesson's cells on a real account; the call that allows them is a comment, and not among them."""
    cells = [cell for cell in load_source(lesson).cells if cell.role == REAL_AWS]
    return [cell for cell in cells if not cell.source.startswith("# lab.use_real_aws(")]


def test_cells_do_nothing_until_they_are_asked_for() -> None:
    ran: list[str] = []
    said: list[str] = []
    cells = RealAwsMagic(ran.append, said.append)
    cells.run_cell(PLAN, "spend()")
    cells.run_cell("", "spend()")
    assert ran == []
    assert len(said) == 2
    assert re.match(
        r"Skipped: .* cost about \$0\.07 an hour \(us-east-1, prices of 2026-03-28\)\. .*lab\.use_real",
        said[0],
    )
    with pytest.raises(RealAwsError, match="use_real_aws"):
        _ = cells.aws


@pytest.mark.parametrize("lesson", LESSONS)
def test_the_cells_of_a_lesson_are_skipped_with_one_line_each(lesson: str) -> None:
    for cell in optional_cells(lesson):
        said: list[str] = []
        ran: list[str] = []
        assert cell.source.startswith(MAGIC)
        RealAwsMagic(ran.append, said.append).run_cell(
            magic_arguments(cell.source), cell.source.partition("\n")[2]
        )
        assert (ran, [line[:8] for line in said]) == ([], ["Skipped:"])


@pytest.mark.parametrize("lesson", LESSONS)
def test_what_a_lesson_makes_is_read_from_its_notebook_and_within_the_budget(lesson: str) -> None:
    plan = read_notebook_plan(PLACES.notebook_path(lesson))
    assert plan is not None
    assert plan.lesson == lesson
    aws = account()
    aws.begin(plan)
    assert {"Key": "lesson", "Value": lesson} in aws.tags


def test_there_are_such_lessons() -> None:
    assert {"02", "03", "05"} <= set(LESSONS)


def test_the_price_is_said_before_the_cell_runs() -> None:
    happened: list[str] = []
    cells = RealAwsMagic(happened.append, happened.append)
    cells.enable_account(account())
    cells.run_cell(PLAN, "spend()")
    assert happened.index("spend()") == len(happened) - 1
    assert "  1 x Aurora db.t4g.medium: $0.073 an hour (price of us-east-1: [8.13], 2026-03-28)" in happened
    assert "Together $0.07 an hour, at most $0.15 until it expires in 2 h." in happened[2]


def test_a_cell_that_fails_says_what_is_still_billed() -> None:
    def fail(_source: str) -> None:
        raise KeyboardInterrupt

    cells = RealAwsMagic(fail, lambda _sentence: None)
    cells.enable_account(account())
    with pytest.raises(
        RealAwsError, match=r"still billed: .* `aurora-lab aws teardown 05 --region us-east-1`"
    ):
        cells.run_cell(PLAN, "spend()")


def test_in_a_notebook_a_failure_is_a_sentence(capsys: pytest.CaptureFixture[str]) -> None:
    shell = InteractiveShell()
    cells = RealAwsMagic(lambda source: shell.run_cell(source).raise_error(), print)
    cells.enable_account(account(budget=0.1))
    shell.register_magic_function(cells.run_cell, magic_kind="cell", magic_name="real_aws")
    result = shell.run_cell(f"%%real_aws {PLAN}\nspend()")
    shown = capsys.readouterr()
    assert isinstance(result.error_in_exec, RealAwsError)
    assert "more than the budget of $0.10, so nothing is made" in shown.out + shown.err
    assert "Traceback" not in shown.out + shown.err


def test_a_profile_that_is_not_there_is_a_card(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    patch_lab_shell(monkeypatch, tmp_path)
    lab = Lab(Home(tmp_path), dict, CheckerClient(Home(tmp_path)))
    card = lab.use_real_aws("nobody")
    assert (card.status, "nobody" in card.title) == (Status.FAIL, True)
    with pytest.raises(RealAwsError, match="use_real_aws"):
        _ = lab.aws


def test_over_the_budget_nothing_runs() -> None:
    ran: list[str] = []
    cells = RealAwsMagic(ran.append, lambda _sentence: None)
    cells.enable_account(account(budget=0.1, hours=2))
    with pytest.raises(
        RealAwsError, match=r"up to \$0\.15 in 2 h, more than the budget of \$0\.10, so nothing"
    ):
        cells.run_cell(PLAN, "spend()")
    assert ran == []
    with pytest.raises(RealAwsError, match="before you have seen its price"):
        _ = cells.aws.tags


@pytest.mark.parametrize(("hours", "budget"), [(2.0, math.nan), (math.nan, 3.0), (0.0, 3.0), (-1.0, 3.0)])
def test_a_budget_that_is_no_number_allows_nothing(hours: float, budget: float) -> None:
    with pytest.raises(RealAwsError):
        parse_plan(PLAN).require_within_budget(hours, budget)


def test_what_is_made_is_tagged_with_lesson_and_expiry() -> None:
    aws = account(hours=1.5)
    before = datetime.now(UTC) + timedelta(hours=1.5)
    aws.begin(parse_plan(PLAN))
    tags = {tag["Key"]: tag["Value"] for tag in aws.tags}
    assert (tags["made-by"], tags["lesson"], tags["learner"]) == ("aurora-lab", "05", ADA)
    assert abs((datetime.fromisoformat(tags["expires"]) - before).total_seconds()) < 60


def test_multi_az_is_twice_the_instance_and_twice_the_storage() -> None:
    single, double = (
        parse_plan(f"02 | 1 {product} db.t4g.medium 20 GB") for product in ("RDS", "RDS Multi-AZ")
    )
    assert single.hourly_cost == pytest.approx(0.065 + 20 * 0.115 / 730)
    assert double.hourly_cost == pytest.approx(2 * single.hourly_cost)


def test_elsewhere_prices_are_said_to_be_others() -> None:
    assert "[8.25]" in account(region="eu-west-1").describe_price(parse_plan(PLAN))[-1]
    assert not any("8.25" in line for line in account().describe_price(parse_plan(PLAN)))


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("0.073 | db.t4g.medium", "is not a valid plan: write it as"),
        ("05", "is not a valid plan"),
        ("05 | a cluster", "is not a valid plan item: write it as"),
        ("05 | 1 Aurora db.z9.huge", "know no price of Aurora db.z9.huge: they know db.t4g.medium"),
        ("05 | 1 RDS db.r5.large", "know no price of RDS db.r5.large"),
    ],
)
def test_a_plan_that_cannot_be_priced_makes_nothing(line: str, says: str) -> None:
    cells = RealAwsMagic(lambda _source: pytest.fail("it ran"), lambda _sentence: None)
    cells.enable_account(account())
    with pytest.raises(RealAwsError, match=re.escape(says)):
        cells.run_cell(line, "spend()")


def figures(row: str) -> set[float]:
    """Every number of a row of the fact table."""
    return {float(found) for found in re.findall(r"\d+\.\d+", load_facts().get(row).text)}


@pytest.mark.parametrize(("size", "price"), [*AURORA_PRICES.items(), *RDS_PRICES.items()])
def test_each_price_stands_in_its_row_with_a_date(size: str, price: tuple[float, str]) -> None:
    dollars, row = price
    family, _, large = size.removeprefix("db.").partition(".")
    assert row.startswith("8.")
    assert family in load_facts().get(row).text
    assert large in load_facts().get(row).text
    assert dollars in figures(row)
    assert re.match(r"20\d\d", load_facts().get(row).date)


def test_the_price_of_storage_and_of_a_second_machine_stand_in_their_rows() -> None:
    assert RDS_STORAGE_PRICE[0] in figures(RDS_STORAGE_PRICE[1])
    assert 2 * RDS_STORAGE_PRICE[0] in figures(RDS_STORAGE_PRICE[1])
    assert "**Multi-AZ = ×2**" in load_facts().get("8.22").text
    assert "10-minute minimum" in load_facts().get("8.34").text.replace("**", "")


def test_versions_are_looked_up() -> None:
    aws = account()
    with Stubber(aws.rds) as stub:
        for engine, version in (("aurora-postgresql", "17.9"), ("postgres", "18.1")):
            stub.add_response(
                "describe_db_engine_versions",
                {"DBEngineVersions": [{"EngineVersion": version}]},
                {"Engine": engine, "DefaultOnly": True},
            )
            assert aws.engine_version(engine) == version
        stub.add_response("describe_db_engine_versions", {"DBEngineVersions": []})
        with pytest.raises(RealAwsError, match="no default version of postgres in us-east-1"):
            aws.engine_version("postgres")


def test_what_cannot_be_looked_at_is_not_called_empty() -> None:
    aws = account(regions=(), print_line=lambda _sentence: pytest.fail("it said that nothing is left"))
    with Stubber(aws.rds) as stub:
        stub.add_client_error("describe_db_cluster_endpoints", "ExpiredToken")
        with pytest.raises(CredentialsError, match="have expired"):
            aws.remove_everything()


def test_the_notebook_of_a_lesson_that_is_broken_is_named(tmp_path: Path) -> None:
    path = tmp_path / "05_x.ipynb"
    path.write_text("{")
    with pytest.raises(RealAwsError, match=r"05_x\.ipynb cannot be read"):
        read_notebook_plan(path)
