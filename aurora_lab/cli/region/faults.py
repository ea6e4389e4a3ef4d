"""`fault` and `lag`: break something on purpose, bring it back, and have readers lag behind."""

from __future__ import annotations

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.options import home_option, one_region_option
from aurora_lab.cli.typed import say
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.clusters.replica_lag import DEFAULT_REPLICA_LAG_MS, MAX_REPLICA_LAG_MS
from aurora_lab.emulator.controlplane.lab_api.fault_requests import (
    DEFAULT_ACTIONS,
    build_fault_request,
    format_fault_result,
)

WORDS = ("kill", "pause", "cut", "destroy", "undo")


@click.command("fault")
@click.argument("kind", type=click.Choice(list(DEFAULT_ACTIONS)))
@click.argument("name")
@click.argument("word", metavar="[kill|pause|cut|destroy|undo]", required=False, type=click.Choice(WORDS))
@click.option("--kill", "action", flag_value="kill", help="End it at once (the default, but for a network).")
@click.option("--pause", "action", flag_value="pause", help="Let it hang.")
@click.option("--cut", "action", flag_value="cut", help="Let nothing reach it (the default for a network).")
@click.option("--destroy", "action", flag_value="destroy", help="Of a storage node: its copy is gone too.")
@click.option("--undo", "action", flag_value="undo", help="Bring it back.")
@click.option("--cluster", help="Whose storage node; needed only where there are several clusters.")
@one_region_option
@home_option
def fault_command(
    *, kind: str, name: str, word: str | None, action: str | None, cluster: str | None, region: str | None
) -> None:
    """Break NAME on purpose: a storage node (a1 … c2), an AZ (us-west-2a, or a), an instance, or the network of one.

    Or a whole AWS Region; its network is the way to the other Regions. Or the DNS of a cluster: its endpoints then
    lead where they lead now, whatever happens. All of that stays as it is until --undo. An instance that was killed
    the region brings back by itself.
    """
    if word and action and word != action:
        raise CommandError(f"Which one: {word} or --{action}?")
    action = action or word  # as lab.fault("az", "us-west-2a", "undo") has it
    home = context.home(region)
    context.info(home)
    done = client.call_lab_api(home, "fault", build_fault_request(kind, name, action, cluster))
    click.echo(format_fault_result(done))
    if done["action"] == "undo":
        return
    say("See what that means with `aurora-lab status`.")
    if (done["kind"], done["action"]) != ("instance", "kill"):
        of = (f" --cluster {cluster}" if cluster else "") + (f" --region {region}" if region else "")
        say(f"Bring it back with `aurora-lab fault {kind} {name}{of} --undo`.")


@click.command("lag")
@click.argument("milliseconds", type=click.IntRange(0, MAX_REPLICA_LAG_MS), required=False)
@click.option("--global", "between_regions", is_flag=True, help="Until a commit arrives in another Region.")
@home_option
def lag_command(milliseconds: int | None, between_regions: bool) -> None:
    """Show after how many MILLISECONDS readers show a commit; with a number, set it, for every Aurora cluster."""
    home = context.home()
    context.info(home)
    which = "global" if between_regions else "replica"
    what = "a commit arrives in another Region" if between_regions else "readers show a commit"
    if milliseconds is None:
        now = client.region_status(home)[f"{which}_lag_ms"]
        click.echo(f"{what[0].upper()}{what[1:]} {now} ms after it was made.")
    else:
        now = client.call_lab_api(home, f"{which}-lag", {"milliseconds": milliseconds})["milliseconds"]
        default = "" if between_regions else f" (the default is {DEFAULT_REPLICA_LAG_MS} ms)"
        click.echo(f"From now on {what} {now} ms after it was made{default}.")
