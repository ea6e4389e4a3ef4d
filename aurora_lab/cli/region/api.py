"""`api`: which parts of AWS's API the region has."""

from __future__ import annotations

import difflib
import textwrap

import click
from botocore import xform_name

from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.typed import say
from aurora_lab.emulator.controlplane.api_coverage import ParameterSupport, action_support, parameter_support
from aurora_lab.emulator.controlplane.interfaces import PROVIDERS
from aurora_lab.emulator.controlplane.parameters.effects import STORED_ONLY_PARAMETERS

WIDTH = 100
SETTING_PARAMETERS = ("ModifyDBClusterParameterGroup", "ModifyDBParameterGroup")


@click.command("api")
@click.argument("action", required=False)
def api_command(action: str | None) -> None:
    """List the actions of AWS's API that this region lacks, or say what becomes of each member of an ACTION.

    ACTION is written as in AWS's API reference or as in the AWS CLI: CreateDBCluster or create-db-cluster.
    """
    if action is None:
        _lacking()
        return
    service, name = _find(action)
    if not action_support(service)[name]:
        raise CommandError(
            f"{name} is not offered by this local region. `aurora-lab api` lists all such actions."
        )
    for decided in parameter_support(service, name):
        _show(f"{name}, for {decided.product}" if decided.product else name, decided)
    if name in SETTING_PARAMETERS:
        click.echo(
            f"  parameters that no server here obeys:\n{_wrapped(', '.join(sorted(STORED_ONLY_PARAMETERS)))}\n"
        )


def _lacking() -> None:
    for service in PROVIDERS:
        here = action_support(service)
        lacking = sorted(name for name, is_here in here.items() if not is_here)
        click.echo(f"aws {service}: {len(here) - len(lacking)} of {len(here)} actions are here. Not here:")
        click.echo(_wrapped(", ".join(lacking)) + "\n")
    say("What becomes of an action's members: `aurora-lab api CreateDBCluster`.")


def _find(action: str) -> tuple[str, str]:
    """An action's service, and its name in AWS's spelling. Raises CommandError."""
    known = {
        xform_name(name, "-"): (service, name) for service in PROVIDERS for name in action_support(service)
    }
    asked = action.lower().replace("_", "-") if {"-", "_"} & set(action) else xform_name(action, "-")
    by_letters = {name.replace("-", ""): where for name, where in known.items()}
    found = known.get(asked) or by_letters.get(action.lower())
    if found is None:
        near = difflib.get_close_matches(asked, known, n=1)
        hint = (
            f" Did you mean {known[near[0]][1]}?"
            if near
            else " `aurora-lab api` lists those that are not here."
        )
        raise CommandError(f"Neither RDS, Application Auto Scaling nor DSQL has an action {action}.{hint}")
    return found


def _show(title: str, decided: ParameterSupport) -> None:
    click.echo(f"{title}\n")
    for heading, names in (("done", decided.implemented), ("recorded, and shown back", decided.recorded)):
        if names:
            click.echo(f"  {heading}:\n{_wrapped(', '.join(sorted(names)))}\n")
    for heading, why in (
        ("refused", decided.refused),
        ("refused for Aurora MySQL", decided.refused_for_mysql),
    ):
        reasons: dict[str, list[str]] = {}
        for name, reason in why.items():
            reasons.setdefault(reason, []).append(name)
        if reasons:
            click.echo(f"  {heading}:")
            for reason, refused in reasons.items():
                click.echo(_wrapped(f"{', '.join(sorted(refused))}: {reason}"))
            click.echo()


def _wrapped(text: str) -> str:
    return textwrap.fill(
        text, WIDTH, initial_indent="    ", subsequent_indent="      ", break_on_hyphens=False
    )
