"""`aws`: checks, prices and cleans up the real AWS account of the optional cells."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import click
from click.core import ParameterSource

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.options import F, home_option
from aurora_lab.cli.typed import say
from aurora_lab.course.places import find_places
from aurora_lab.course.real_aws.api import ENGINE, RealAws, emulated_account
from aurora_lab.course.real_aws.errors import CredentialsError, RealAwsError
from aurora_lab.course.real_aws.free_plan import FREE_PLAN_EXPLANATION
from aurora_lab.course.real_aws.inventory import Inventory
from aurora_lab.course.real_aws.plan import (
    DEFAULT_BUDGET_DOLLARS,
    DEFAULT_EXPIRY_HOURS,
    LessonPlan,
    read_notebook_plan,
)
from aurora_lab.course.real_aws.preflight import PreflightFindings
from aurora_lab.course.real_aws.resources import TAG_KEY, TAG_VALUE
from aurora_lab.course.real_aws.session import PRICE_REGION, open_aws_session
from aurora_lab.course.real_aws.teardown import TEARDOWN_STALL_SECONDS
from aurora_lab.models.price_book import PriceBookError
from aurora_lab.models.price_list import book_to_toml

NO_CREDENTIALS = 3
"""The exit code if there are no credentials that AWS accepts."""
ENGINES = (ENGINE, "postgres")


class NobodyError(CommandError):
    exit_code = NO_CREDENTIALS


@contextmanager
def explained() -> Iterator[None]:
    """Raise the account's errors as CommandError."""
    try:
        yield
    except CredentialsError as error:
        raise NobodyError(str(error)) from error
    except RealAwsError as error:
        raise CommandError(str(error)) from error


def account_options(command: F) -> F:
    """`--home`, `--profile`, `--region` and `--on-lab`: which account to use."""
    for option in (
        home_option,
        click.option(
            "--on-lab", is_flag=True, help="Try it on the lab's own region instead: nothing costs anything."
        ),
        click.option(
            "--region",
            default=PRICE_REGION,
            show_default=True,
            help="The AWS Region. Named here, it is also the only one in which to look for what lessons have made; "
            "otherwise that is all of them.",
        ),
        click.option(
            "--profile",
            help="The profile of ~/.aws whose keys are used. Otherwise those of your shell; in a shell of the lab, "
            "your AWS_PROFILE or the profile `default`.",
        ),
    ):
        command = option(command)
    return command


def open_account(asked: Mapping[str, Any], **settings: Any) -> RealAws:
    """The account that the options name. Raises RealAwsError, CommandError."""
    if asked["on_lab"]:
        return emulated_account(context.info(context.home()), say=say, **settings)
    chosen = click.get_current_context().get_parameter_source("region") is not ParameterSource.DEFAULT
    regions = (asked["region"],) if chosen else None
    session = open_aws_session(asked["profile"], asked["region"])
    return RealAws(session, say=say, regions=regions, named_profile=bool(asked["profile"]), **settings)


@click.group("aws")
def aws_command() -> None:
    """Use a real AWS account for the optional cells of the lessons: look at it, see prices, remove everything.

    The lab needs none of this. Only these commands, and cells after lab.use_real_aws(...), ever reach AWS.

    Exit codes: 0 done; 1 something is wrong, and the sentence says what to do; 3 no credentials, or none that AWS
    accepts.
    """


@aws_command.command("check")
@account_options
def check_command(**asked: Any) -> None:
    """Show whose account and Region it is, whether the cells can run there, and what lessons have left there.

    It checks the default VPC and your permissions, and shows today's engine versions.
    """
    with explained():
        account = open_account(asked)
        _show_account(account, asked)
        if account.is_free_plan:
            click.echo(FREE_PLAN_EXPLANATION)
        elif account.is_free_plan is None:
            click.echo(
                "AWS doesn't say whether this account is on its free plan: your user needs the permission "
                "freetier:GetAccountPlanState for that. On the free plan, Aurora needs express configuration [8.46]."
            )
        for engine in ENGINES:
            click.echo(f"{engine}: version {account.engine_version(engine)} by default today")
        looked = account.take_inventory()
        _list(looked)
        if looked.mine:
            say(f"Remove what is yours with `{account.teardown_command_for(looked.mine)}`.")
        for reminder in account.deployment_reminders(looked):
            say(reminder)
        _report(account.run_preflight())


@aws_command.command("plan")
@click.argument("lesson")
@click.option(
    "--hours",
    type=click.FloatRange(min=0, min_open=True),
    default=DEFAULT_EXPIRY_HOURS,
    show_default=True,
    help="Hours until what is made expires.",
)
@click.option(
    "--budget",
    type=click.FloatRange(min=0),
    default=DEFAULT_BUDGET_DOLLARS,
    show_default=True,
    help="Dollars that it may cost until then.",
)
@account_options
def plan_command(lesson: str, hours: float, budget: float, **asked: Any) -> None:
    """Show what the optional cells of LESSON make, its price an hour, and whether the account allows it.

    It makes nothing.
    """
    with explained():
        plan = _plan(lesson)
        for line in plan.format_lines(asked["region"], hours):
            click.echo(line)
        for fact in plan.price_facts():
            click.echo(f"  [{fact.number}] {fact.text.replace('**', '')} ({fact.source}, {fact.date})")
        plan.require_within_budget(hours, budget)
        account = open_account(asked, hours=hours, budget=budget)
        account.begin(plan)
        _show_account(account, asked)
        if account.express:
            click.echo(FREE_PLAN_EXPLANATION)
            for line in account.describe_price(account.adapt_plan(plan)):
                click.echo(line)
        click.echo(f"Versions, looked up: {', '.join(_versions(account, plan))}")
        tags = ", ".join(f"{tag['Key']}={tag['Value']}" for tag in account.tags)
        click.echo(f"Tags: {tags}")
        looked = account.take_inventory(plan.lesson)
        if looked.format_lines():
            _list(looked)
        _report(account.run_preflight(plan.lesson))
    say(
        "Nothing was created. The optional cells of the lesson create it, and "
        f"`{account.teardown_command(plan.lesson, account.region)}` removes it."
    )


@aws_command.command("prices")
@account_options
def prices_command(**asked: Any) -> None:
    """Print today's price book of a Region, from the AWS Price List: for `aurora-lab bill --prices FILE`."""
    if asked["on_lab"]:
        raise CommandError("The lab's region has no price list: ask AWS, without --on-lab.")
    with explained():
        try:
            click.echo(book_to_toml(open_account(asked).fetch_price_book()), nl=False)
        except PriceBookError as error:
            raise CommandError(str(error)) from error


@aws_command.command("teardown")
@click.argument("lesson", required=False)
@click.option("--yes", is_flag=True, help="Do not ask.")
@click.option("--unnamed", is_flag=True, help="Also remove what has nobody's name on it.")
@click.option(
    "--minutes",
    type=click.IntRange(1, 600),
    default=int(TEARDOWN_STALL_SECONDS / 60),
    show_default=True,
    help="How long it may take.",
)
@account_options
def teardown_command(lesson: str | None, yes: bool, unnamed: bool, minutes: int, **asked: Any) -> None:
    """Remove what you have made in all lessons (or LESSON), wait, and look again. Run it again after any failure.

    Name the profile that the cells used: only its account is searched. What other people have made there is shown and
    stays.
    """
    number = None if lesson is None else _number(lesson)
    with explained():
        account = open_account(asked)
        _show_account(account, asked)
        looked = account.take_inventory(number)
        if looked.resources_to_delete(unnamed):
            _list(looked)
            for hint in account.unowned_resource_hints(looked, unnamed, number):
                say(hint)
            which = "what is yours and what has nobody's name on it" if unnamed else "what is yours"
            if not yes and not click.confirm(f"Delete {which}, without a snapshot?"):
                raise CommandError("Nothing was removed, so it is still billed.")
        account.remove_resources(looked, unnamed, number, minutes * 60)


def _plan(lesson: str) -> LessonPlan:
    number = _number(lesson)
    plan = read_notebook_plan(find_places().notebook_path(number))
    if plan is None:
        raise CommandError(f"Lesson {number} has no cells for a real AWS account.")
    return plan


def _number(lesson: str) -> str:
    if not lesson.isdecimal() or len(lesson) > 2:
        raise CommandError(f"{lesson!r} is no lesson: name it by its number, as 05.")
    return lesson.zfill(2)


def _versions(account: RealAws, plan: LessonPlan) -> list[str]:
    engines = {ENGINE if item.product == "Aurora" else "postgres" for item in plan.items}
    return [f"{engine} {account.engine_version(engine)}" for engine in sorted(engines)]


def _show_account(account: RealAws, asked: Mapping[str, Any]) -> None:
    caller = account.get_caller_identity()
    where = f"{account.region} of the lab on this machine, not of AWS" if asked["on_lab"] else account.region
    profile = f"; profile {account.profile}" if account.profile else ""
    click.echo(f"Account {caller.account}, as {caller.arn}; Region {where}{profile}")


def _report(findings: PreflightFindings) -> None:
    """Raises CommandError if the cells would fail."""
    for warning in findings.warnings:
        click.echo(warning)
    if findings.errors:
        raise CommandError(" ".join(findings.errors))
    if not findings.warnings:
        click.echo("Checked: the network and your permissions allow the cells.")


def _list(looked: Inventory) -> None:
    for line in looked.format_lines() or [f"Nothing tagged {TAG_KEY}={TAG_VALUE} is there."]:
        click.echo(line)
