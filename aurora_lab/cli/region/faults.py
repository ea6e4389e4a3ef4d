"""The fault and lag commands: inject and undo faults, and set the replica lag."""

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message
from aurora_lab.cli.options import aws_region_option, home_option
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.clusters.replica_lag import DEFAULT_REPLICA_LAG_MS, MAX_REPLICA_LAG_MS
from aurora_lab.emulator.controlplane.lab_api.fault_requests import (
    DEFAULT_ACTIONS,
    build_fault_request,
    format_fault_result,
)

FAULT_ACTIONS = ("kill", "pause", "cut", "destroy", "undo")


@click.command("fault")
@click.argument("kind", type=click.Choice(list(DEFAULT_ACTIONS)))
@click.argument("name")
@click.argument(
    "word", metavar="[kill|pause|cut|destroy|undo]", required=False, type=click.Choice(FAULT_ACTIONS)
)
@click.option(
    "--kill",
    "action",
    flag_value="kill",
    help="Kill it immediately (the default, except for network and dns).",
)
@click.option("--pause", "action", flag_value="pause", help="Make it hang.")
@click.option(
    "--cut", "action", flag_value="cut", help="Cut off its network traffic (the default for a network)."
)
@click.option("--destroy", "action", flag_value="destroy", help="For a storage node: also delete its data.")
@click.option("--undo", "action", flag_value="undo", help="Undo the fault.")
@click.option("--cluster", help="The storage node's cluster. Only needed if there are several.")
@aws_region_option
@home_option
def fault_command(
    *, kind: str, name: str, word: str | None, action: str | None, cluster: str | None, region: str | None
) -> None:
    """Inject a fault into NAME: a storage node (a1 … c2), an AZ (us-west-2a, or a), an instance, or its network.

    NAME can also be an AWS Region, whose network is its link to the other Regions. A fault in a cluster's DNS freezes
    its endpoints at their current targets. Faults last until --undo, but the region restarts a killed instance
    automatically.
    """
    if word and action and word != action:
        raise CommandError(f"Which one: {word} or --{action}?")
    action = action or word  # accept the same form as lab.fault("az", "us-west-2a", "undo")
    home = context.get_home(region)
    context.require_running_region(home)
    result = client.call_lab_api(home, "fault", build_fault_request(kind, name, action, cluster))
    click.echo(format_fault_result(result))
    if result["action"] == "undo":
        return
    print_message("See the effect with `aurora-lab status`.")
    if (result["kind"], result["action"]) != ("instance", "kill"):
        scope_options = (f" --cluster {cluster}" if cluster else "") + (
            f" --region {region}" if region else ""
        )
        print_message(f"Bring it back with `aurora-lab fault {kind} {name}{scope_options} --undo`.")


@click.command("lag")
@click.argument("milliseconds", type=click.IntRange(0, MAX_REPLICA_LAG_MS), required=False)
@click.option("--global", "between_regions", is_flag=True, help="Use the replication lag between Regions.")
@home_option
def lag_command(milliseconds: int | None, between_regions: bool) -> None:
    """Show the replica lag of Aurora PostgreSQL's readers, or set it to MILLISECONDS.

    Aurora MySQL's readers get no delay.
    """
    home = context.get_home()
    context.require_running_region(home)
    kind = "global" if between_regions else "replica"
    description = (
        "a commit arrives in another Region"
        if between_regions
        else "a commit is visible on Aurora PostgreSQL's readers"
    )
    if milliseconds is None:
        lag_ms = client.region_status(home)[f"{kind}_lag_ms"]
        click.echo(f"{description[0].upper()}{description[1:]} {lag_ms} ms after it was made.")
    else:
        lag_ms = client.call_lab_api(home, f"{kind}-lag", {"milliseconds": milliseconds})["milliseconds"]
        default = "" if between_regions else f" (the default is {DEFAULT_REPLICA_LAG_MS} ms)"
        click.echo(f"From now on {description} {lag_ms} ms after it was made{default}.")
