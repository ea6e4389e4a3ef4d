"""Tests `%%real_aws` cells: they are off by default, print their price first, and stay within the budget."""

import math
import re
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.stub import Stubber
from IPython.core.interactiveshell import InteractiveShell

from aurora_lab.common.home import Home
from aurora_lab.course.checking.checker import CheckerClient
from aurora_lab.course.display.cards import Status
from aurora_lab.course.facts import load_facts
from aurora_lab.course.formats.lesson_source import REAL_AWS, SourceCell
from aurora_lab.course.lab import Lab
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
from aurora_lab.models.price_book import Price
from support.course.aws_environment import patch_lab_shell
from support.course.lesson_sources import load_source, real_aws_lessons
from support.fakes.aws_account import ADA

pytestmark = pytest.mark.usefixtures("no_network")

PLAN = "05 | 1 Aurora db.t4g.medium"
PLACES = find_places()

LESSONS = real_aws_lessons()


def offline_account(**settings: Any) -> RealAws:
    """Return an account whose owner and plan are preset, so that it sends no requests."""
    session = boto3.Session("key", "secret", region_name=settings.pop("region", "us-east-1"))
    aws = RealAws(session, **settings)
    aws.__dict__.update(_owner=identify_owner(ADA), is_free_plan=False)
    aws.skip_preflight()
    return aws


def real_aws_cells(lesson: str) -> list[SourceCell]:
    """Return the lesson's `%%real_aws` cells, without the commented-out call that enables them."""
    cells = [cell for cell in load_source(lesson).cells if cell.role == REAL_AWS]
    return [cell for cell in cells if not cell.source.startswith("# lab.use_real_aws(")]


def test_cells_are_skipped_until_account_is_enabled() -> None:
    executed: list[str] = []
    output: list[str] = []
    magic = RealAwsMagic(executed.append, output.append)
    magic.run_cell(PLAN, "spend()")
    magic.run_cell("", "spend()")
    assert executed == []
    assert len(output) == 2
    assert re.match(
        r"Skipped: .* cost about \$0\.07 an hour, or \$53 a month "
        r"\(us-east-1, prices of 2026-03-28\)\. .*lab\.use_real",
        output[0],
    )
    with pytest.raises(RealAwsError, match="use_real_aws"):
        _ = magic.aws


@pytest.mark.parametrize("lesson", LESSONS)
def test_every_real_aws_cell_of_lesson_is_skipped_with_one_line(lesson: str) -> None:
    for cell in real_aws_cells(lesson):
        output: list[str] = []
        executed: list[str] = []
        assert cell.source.startswith(MAGIC)
        RealAwsMagic(executed.append, output.append).run_cell(
            magic_arguments(cell.source), cell.source.partition("\n")[2]
        )
        assert (executed, [line[:8] for line in output]) == ([], ["Skipped:"])


@pytest.mark.parametrize("lesson", LESSONS)
def test_lesson_plan_is_read_from_notebook_and_fits_default_budget(lesson: str) -> None:
    plan = read_notebook_plan(PLACES.notebook_path(lesson))
    assert plan is not None
    assert plan.lesson == lesson
    aws = offline_account()
    aws.begin(plan)
    assert {"Key": "lesson", "Value": lesson} in aws.tags


def test_lessons_02_03_and_05_have_real_aws_cells() -> None:
    assert {"02", "03", "05"} <= set(LESSONS)


def test_price_is_printed_before_cell_runs() -> None:
    events: list[str] = []
    magic = RealAwsMagic(events.append, events.append)
    magic.enable_account(offline_account())
    magic.run_cell(PLAN, "spend()")
    assert events.index("spend()") == len(events) - 1
    assert "  1 x Aurora db.t4g.medium: $0.073 an hour (price of us-east-1: [8.13], 2026-03-28)" in events
    assert "$0.07 an hour, or $53 a month, until you delete it with `aurora-lab aws teardown 05" in events[2]


def test_interrupted_cell_warns_of_billing_and_names_teardown_command() -> None:
    def fail(_source: str) -> None:
        raise KeyboardInterrupt

    magic = RealAwsMagic(fail, lambda _line: None)
    magic.enable_account(offline_account())
    with pytest.raises(
        RealAwsError, match=r"still billed: .* `aurora-lab aws teardown 05 --region us-east-1`"
    ):
        magic.run_cell(PLAN, "spend()")


def test_error_in_ipython_is_shown_without_traceback(
    capsys: pytest.CaptureFixture[str], ipython: InteractiveShell
) -> None:
    magic = RealAwsMagic(lambda source: ipython.run_cell(source).raise_error(), print)
    magic.enable_account(offline_account(budget=0.1))
    ipython.register_magic_function(magic.run_cell, magic_kind="cell", magic_name="real_aws")
    result = ipython.run_cell(f"%%real_aws {PLAN}\nspend()")
    captured = capsys.readouterr()
    assert isinstance(result.error_in_exec, RealAwsError)
    assert "more than the budget of $0.10, so nothing was created" in captured.out + captured.err
    assert "Traceback" not in captured.out + captured.err


def test_use_real_aws_with_unknown_profile_returns_failed_card(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_lab_shell(monkeypatch, tmp_path)
    lab = Lab(Home(tmp_path), dict, CheckerClient(Home(tmp_path)))
    card = lab.use_real_aws("nobody")
    assert (card.status, "nobody" in card.title) == (Status.FAIL, True)
    with pytest.raises(RealAwsError, match="use_real_aws"):
        _ = lab.aws


def test_cell_over_budget_is_not_run() -> None:
    executed: list[str] = []
    magic = RealAwsMagic(executed.append, lambda _line: None)
    magic.enable_account(offline_account(budget=0.1, hours=2))
    with pytest.raises(
        RealAwsError, match=r"cost \$0\.15 in 2 h, more than the budget of \$0\.10, so nothing"
    ):
        magic.run_cell(PLAN, "spend()")
    assert executed == []
    with pytest.raises(RealAwsError, match="before you have seen its price"):
        _ = magic.aws.tags


@pytest.mark.parametrize(("hours", "budget"), [(2.0, math.nan), (math.nan, 3.0), (0.0, 3.0), (-1.0, 3.0)])
def test_nan_budget_and_invalid_hours_are_rejected(hours: float, budget: float) -> None:
    with pytest.raises(RealAwsError):
        parse_plan(PLAN).require_within_budget(hours, budget)


def test_tags_name_lesson_learner_and_expiry() -> None:
    aws = offline_account(hours=1.5)
    expected_expiry = datetime.now(UTC) + timedelta(hours=1.5)
    aws.begin(parse_plan(PLAN))
    tags = {tag["Key"]: tag["Value"] for tag in aws.tags}
    assert (tags["made-by"], tags["lesson"], tags["learner"]) == ("aurora-lab", "05", ADA)
    assert abs((datetime.fromisoformat(tags["expires"]) - expected_expiry).total_seconds()) < 60


def test_multi_az_costs_twice_as_much_as_single_az() -> None:
    single, double = (
        parse_plan(f"02 | 1 {product} db.t4g.medium 20 GB") for product in ("RDS", "RDS Multi-AZ")
    )
    assert single.hourly_cost == pytest.approx(0.065 + 20 * 0.115 / 730)
    assert double.hourly_cost == pytest.approx(2 * single.hourly_cost)


def test_price_outside_us_east_1_has_note_on_regional_prices() -> None:
    assert "[8.25]" in offline_account(region="eu-west-1").describe_price(parse_plan(PLAN))[-1]
    assert not any("8.25" in line for line in offline_account().describe_price(parse_plan(PLAN)))


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("0.073 | db.t4g.medium", "is not a valid plan: write it as"),
        ("05", "is not a valid plan"),
        ("05 | a cluster", "is not a valid plan item: write it as"),
        ("05 | 1 Aurora db.z9.huge", "have no price for Aurora db.z9.huge, only for db.t4g.medium"),
        ("05 | 1 RDS db.r5.large", "have no price for RDS db.r5.large"),
    ],
)
def test_cell_with_invalid_or_unpriced_plan_is_not_run(line: str, message: str) -> None:
    magic = RealAwsMagic(lambda _source: pytest.fail("it ran"), lambda _line: None)
    magic.enable_account(offline_account())
    with pytest.raises(RealAwsError, match=re.escape(message)):
        magic.run_cell(line, "spend()")


def fact_figures(row: str) -> set[float]:
    """Return the decimal numbers in a fact's text."""
    return {float(figure) for figure in re.findall(r"\d+\.\d+", load_facts().get(row).text)}


@pytest.mark.extended
@pytest.mark.parametrize(("size", "price"), [*AURORA_PRICES.items(), *RDS_PRICES.items()])
def test_each_instance_price_matches_dated_fact(size: str, price: Price) -> None:
    dollars, row = float(price.price), price.fact
    family, _, large = size.removeprefix("db.").partition(".")
    assert row.startswith("8.")
    assert family in load_facts().get(row).text
    assert large in load_facts().get(row).text
    assert dollars in fact_figures(row)
    assert re.match(r"20\d\d", load_facts().get(row).date)


def test_storage_and_multi_az_prices_match_facts() -> None:
    assert float(RDS_STORAGE_PRICE.price) in fact_figures(RDS_STORAGE_PRICE.fact)
    assert 2 * float(RDS_STORAGE_PRICE.price) in fact_figures(RDS_STORAGE_PRICE.fact)
    assert "**Multi-AZ = ×2**" in load_facts().get("8.22").text
    assert "10-minute minimum" in load_facts().get("8.34").text.replace("**", "")


def test_engine_version_returns_default_version_or_raises() -> None:
    aws = offline_account()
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


def test_remove_everything_with_expired_token_raises_instead_of_reporting_empty() -> None:
    aws = offline_account(regions=(), print_line=lambda _line: pytest.fail("it said that nothing is left"))
    with Stubber(aws.rds) as stub:
        stub.add_client_error("describe_db_cluster_endpoints", "ExpiredToken")
        with pytest.raises(CredentialsError, match="have expired"):
            aws.remove_everything()


def test_read_notebook_plan_names_unreadable_notebook(tmp_path: Path) -> None:
    path = tmp_path / "05_x.ipynb"
    path.write_text("{")
    with pytest.raises(RealAwsError, match=r"05_x\.ipynb cannot be read"):
        read_notebook_plan(path)
