"""The start, stop, status and events commands."""

import json
import os
from datetime import UTC, datetime, timedelta

import click

from aurora_lab.cli import context
from aurora_lab.cli.invocation import print_message
from aurora_lab.cli.options import aws_region_option, home_option, startup_options
from aurora_lab.cli.region.env import EVAL_COMMANDS, detect_shell
from aurora_lab.course.real_aws.ledger import format_reminders
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.controlplane.orphans import stop_orphans
from aurora_lab.emulator.controlplane.startup_notices import pop_startup_notices
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.runtime.progress_bar import download_progress
lazy from aurora_lab.cli.region.status_tables import print_status


@click.command("start")
@startup_options
@home_option
def start_command(runtime: str, scale: float | None) -> None:
    """Start the region and wait until it is ready.

    A running region is left alone, unless aurora-lab has been updated: then its process is replaced. Existing
    clusters resume with their data.
    """
    home = context.get_home()
    info = context.start_region(home, runtime, scale)
    # update the client settings for shells that were pointed at the region before this start
    configure_shell_clients(home, info, os.environ)
    click.echo(f"The region {info.region} is ready ({info.runtime} runtime): {info.url}")
    for notice in pop_startup_notices(home):
        click.echo(notice)
    print_message(f"To use it in this shell: {EVAL_COMMANDS[detect_shell()]}")


@click.command("stop")
@home_option
def stop_command() -> None:
    """Stop the region. Clusters and their data are kept for the next start."""
    home = context.get_home()
    if home.folder.is_dir() and client.stop_region(home):
        print_message("The region has stopped. Its clusters are kept, and resume with `aurora-lab start`.")
    else:
        if info := home.info():  # the region was killed, and its servers may still run
            stop_orphans(home, (info.runtime,))
        click.echo("The region is not running.")
    for reminder in format_reminders():
        print_message(f"This stops nothing on AWS. {reminder}")


@click.command("status")
@click.option("--json", "as_json", is_flag=True, help="Print the status as JSON.")
@aws_region_option
@home_option
def status_command(as_json: bool, region: str | None) -> None:
    """Show clusters, instances, roles, lag, endpoints, memory, runtime and the lab clock."""
    home = context.get_home(region)
    state = {"url": context.require_running_region(home).url, **client.region_status(home)}
    context.warn_if_region_outdated(home)
    if as_json:
        click.echo(json.dumps(state, indent=2))
        return
    print_status(state, context.make_console())
    if bar := download_progress():
        click.echo(bar, err=True)


@click.command("events")
@click.option(
    "--minutes",
    type=click.IntRange(1, 20160),
    default=60,
    help="How many minutes to look back (default 60).",
    show_default=False,
)
@click.option("--json", "as_json", is_flag=True, help="Print the events as JSON.")
@aws_region_option
@home_option
def events_command(minutes: int, as_json: bool, region: str | None) -> None:
    """List recent events of clusters and instances, oldest first."""
    home = context.get_home(region)
    context.require_running_region(home)
    since = iso_timestamp(datetime.now(UTC) - timedelta(minutes=minutes))
    # ISO timestamps compare correctly as strings.
    events = [event for event in client.call_lab_api(home, "events") if event["at"] >= since]
    if as_json:
        click.echo(json.dumps(events, indent=2))
        return
    if not events:
        click.echo(f"Nothing happened in the last {minutes} minutes.")
    for event in events:
        local_time = datetime.fromisoformat(event["at"]).astimezone().strftime("%H:%M:%S")
        click.echo(f"{local_time}  {event['SourceType']} {event['SourceIdentifier']}: {event['Message']}")
