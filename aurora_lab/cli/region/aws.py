"""`aurora-lab aws`: check, price and clean up the real AWS account that the optional cells use."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message
from aurora_lab.cli.options import home_option, yes_option
from aurora_lab.course.places import find_places
from aurora_lab.course.real_aws.api import ENGINE, RealAws, emulated_account
from aurora_lab.course.real_aws.errors import CredentialsError, RealAwsError
from aurora_lab.course.real_aws.free_plan import FREE_PLAN_EXPLANATION
from aurora_lab.course.real_aws.inventory import Inventory
from aurora_lab.course.real_aws.ledger import format_teardown_command
from aurora_lab.course.real_aws.plan import (
    DEFAULT_BUDGET_DOLLARS,
    DEFAULT_EXPIRY_HOURS,
    LessonPlan,
    read_notebook_plan,
)
from aurora_lab.course.real_aws.preflight import PreflightFindings
from aurora_lab.course.real_aws.resources import TAG_KEY, TAG_VALUE
from aurora_lab.course.real_aws.session import open_aws_session
from aurora_lab.course.real_aws.teardown import TEARDOWN_STALL_SECONDS, end_with_teardown_command
from aurora_lab.models.price_book import PriceBookError
from aurora_lab.models.price_list import book_to_toml

EXIT_NO_CREDENTIALS = 3
"""The exit code if there are no credentials that AWS accepts."""
LESSON_ENGINES = (ENGINE, "postgres")


class NoCredentialsError(CommandError):
    exit_code = EXIT_NO_CREDENTIALS


@contextmanager
def as_command_errors() -> Iterator[None]:
    """Convert errors from the AWS account into CommandError."""
    try:
        yield
    except CredentialsError as error:
        raise NoCredentialsError(str(error)) from error
    except RealAwsError as error:
        raise CommandError(str(error)) from error


def account_options[F: Callable[..., Any]](command: F) -> F:
    """Add `--home`, `--profile`, `--region` and `--on-lab`, which select the account."""
    for option in (
        home_option,
        click.option("--on-lab", is_flag=True, help="Use the local region instead of AWS, at no cost."),
        click.option(
            "--region",
            help=(
                "The AWS Region, by default the profile's. If given, only this Region is searched for the lessons' "
                "resources; otherwise all are."
            ),
        ),
        click.option(
            "--profile",
            help=(
                "The profile in ~/.aws to use. By default, your shell's credentials are used; in a lab shell, your "
                "AWS_PROFILE or the profile `default`."
            ),
        ),
    ):
        command = option(command)
    return command


def open_account(options: Mapping[str, Any], **settings: Any) -> RealAws:
    """Return the account that the options select. Raise RealAwsError or CommandError on failure."""
    if options["on_lab"]:
        return emulated_account(
            context.require_running_region(context.get_home()), print_line=print_message, **settings
        )
    regions = (options["region"],) if options["region"] else None
    session = open_aws_session(options["profile"], options["region"])
    return RealAws(
        session,
        print_line=print_message,
        regions=regions,
        is_profile_explicit=bool(options["profile"]),
        **settings,
    )


@click.group("aws")
def aws_command() -> None:
    """Check, price and clean up a real AWS account for the lessons' optional cells.

    The lab doesn't need an account. Only these commands, and cells after lab.use_real_aws(...), ever contact AWS.

    Exit codes: 0 success; 1 an error, whose message says what to do; 3 no credentials, or none that AWS accepts.
    """


@aws_command.command("check")
@account_options
def check_command(**options: Any) -> None:
    """Show the account and Region, whether the cells can run there, and any resources left by lessons.

    This checks the default VPC and your permissions, and shows the current engine versions.
    """
    with as_command_errors():
        account = open_account(options)
        _print_account(account, options)
        if account.is_free_plan:
            click.echo(FREE_PLAN_EXPLANATION)
        elif account.is_free_plan is None:
            click.echo(
                "Can't tell whether this account is on AWS's free plan. Your user needs the permission "
                "freetier:GetAccountPlanState for that. On the free plan, Aurora needs express configuration [8.46]."
            )
        inventory = account.take_inventory()
        _print_inventory(inventory)
        if inventory.mine:
            print_message(f"Remove your resources with `{account.teardown_command_for(inventory.mine)}`.")
        for reminder in (
            *account.unowned_resource_hints(inventory, False),
            *account.deployment_reminders(inventory),
        ):
            print_message(reminder)
        for engine in LESSON_ENGINES:
            click.echo(f"{engine}: the current default version is {account.engine_version(engine)}")
        _report_preflight(account.run_preflight())


@aws_command.command("plan")
@click.argument("lesson")
@click.option(
    "--hours",
    type=click.FloatRange(min=0, min_open=True),
    default=DEFAULT_EXPIRY_HOURS,
    show_default=True,
    help="How long you plan to keep the resources. Nothing deletes them after that.",
)
@click.option(
    "--budget",
    type=click.FloatRange(min=0),
    default=DEFAULT_BUDGET_DOLLARS,
    show_default=True,
    help="Refuse a lesson that costs more dollars than this in those hours.",
)
@account_options
def plan_command(lesson: str, hours: float, budget: float, **options: Any) -> None:
    """Show what LESSON's optional cells create, its price, and whether the account allows it.

    Nothing is created.
    """
    with as_command_errors():
        plan = _load_plan(lesson)
        teardown = format_teardown_command(
            plan.lesson, options["profile"], None, *(["--on-lab"] if options["on_lab"] else [])
        )
        for line in plan.format_lines(options["region"], hours, teardown):
            click.echo(line)
        for fact in plan.price_facts():
            click.echo(f"  [{fact.number}] {fact.text.replace('**', '')} ({fact.source}, {fact.date})")
        plan.require_within_budget(hours, budget)
        account = open_account(options, hours=hours, budget=budget)
        account.begin(plan)
        _print_account(account, options)
        if account.express:
            click.echo(FREE_PLAN_EXPLANATION)
            for line in account.describe_price(account.adapt_plan(plan)):
                click.echo(line)
        click.echo(f"Current engine versions: {', '.join(_engine_versions(account, plan))}")
        tags = ", ".join(f"{tag['Key']}={tag['Value']}" for tag in account.tags)
        click.echo(f"Tags: {tags}")
        inventory = account.take_inventory(plan.lesson)
        if inventory.format_lines():
            _print_inventory(inventory)
        _report_preflight(account.run_preflight(plan.lesson))
    print_message(
        "Nothing was created. The lesson's optional cells create these resources, and "
        f"`{account.teardown_command(plan.lesson, account.region)}` removes them."
    )


@aws_command.command("prices")
@account_options
def prices_command(**options: Any) -> None:
    """Print a Region's current price book from the AWS Price List, for `aurora-lab bill --prices FILE`."""
    if options["on_lab"]:
        raise CommandError("The lab's region has no price list. Run this without --on-lab to query AWS.")
    with as_command_errors():
        try:
            click.echo(book_to_toml(open_account(options).fetch_price_book()), nl=False)
        except PriceBookError as error:
            raise CommandError(str(error)) from error


@aws_command.command("teardown")
@click.argument("lesson", required=False)
@yes_option
@click.option("--unnamed", is_flag=True, help="Also remove resources that have no owner's name.")
@click.option(
    "--minutes",
    type=click.IntRange(1, 600),
    default=int(TEARDOWN_STALL_SECONDS / 60),
    show_default=True,
    help="The timeout, in minutes.",
)
@account_options
def teardown_command(lesson: str | None, yes: bool, unnamed: bool, minutes: int, **options: Any) -> None:
    """Remove the resources that you created in all lessons (or LESSON), wait, and verify. Rerun it after any failure.

    Use the same profile as the cells, because only its account is searched. Other people's resources are listed but
    not removed.
    """
    number = None if lesson is None else _parse_lesson_number(lesson)
    with (
        as_command_errors(),
        end_with_teardown_command(number, options["profile"], on_lab=options["on_lab"], unnamed=unnamed),
    ):
        account = open_account(options)
        _print_account(account, options)
        inventory = account.take_inventory(number)
        if inventory.resources_to_delete(unnamed):
            _print_inventory(inventory)
            for hint in account.unowned_resource_hints(inventory, unnamed, number):
                print_message(hint)
            scope = "your resources and those without an owner" if unnamed else "your resources"
            if not yes and not click.confirm(f"Delete {scope}, without a snapshot?"):
                raise RealAwsError("Nothing was removed, so these resources are still billed.")
        account.remove_resources(inventory, unnamed, number, minutes * 60)


def _load_plan(lesson: str) -> LessonPlan:
    number = _parse_lesson_number(lesson)
    plan = read_notebook_plan(find_places().notebook_path(number))
    if plan is None:
        raise CommandError(f"Lesson {number} has no cells for a real AWS account.")
    return plan


def _parse_lesson_number(lesson: str) -> str:
    if not lesson.isdecimal() or len(lesson) > 2:
        raise CommandError(f"{lesson!r} is not a lesson. Give its number, such as 05.")
    return lesson.zfill(2)


def _engine_versions(account: RealAws, plan: LessonPlan) -> list[str]:
    engines = {ENGINE if item.product == "Aurora" else "postgres" for item in plan.items}
    return [f"{engine} {account.engine_version(engine)}" for engine in sorted(engines)]


def _print_account(account: RealAws, options: Mapping[str, Any]) -> None:
    caller = account.get_caller_identity()
    region_label = f"{account.region} (the local lab, not AWS)" if options["on_lab"] else account.region
    profile = f"; profile {account.profile}" if account.profile else ""
    click.echo(f"Account {caller.account}, as {caller.arn}; Region {region_label}{profile}")


def _report_preflight(findings: PreflightFindings) -> None:
    """Print the warnings. Raise CommandError if the cells would fail."""
    for warning in findings.warnings:
        click.echo(warning)
    if findings.errors:
        raise CommandError(" ".join(findings.errors))
    if not findings.warnings:
        click.echo("Checked: the cells can run with this network and your permissions.")


def _print_inventory(inventory: Inventory) -> None:
    for line in inventory.format_lines() or [f"Nothing tagged {TAG_KEY}={TAG_VALUE} was found."]:
        click.echo(line)
