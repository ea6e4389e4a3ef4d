"""`aurora-lab api`: shows which AWS API actions and request members the region supports."""

import difflib
import textwrap

import click
from botocore import xform_name

from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message
from aurora_lab.emulator.controlplane.api_coverage import ParameterSupport, action_support, parameter_support
from aurora_lab.emulator.controlplane.interfaces import PROVIDERS
from aurora_lab.emulator.controlplane.parameters.effects import STORED_ONLY_PARAMETERS

WRAP_WIDTH = 100
PARAMETER_GROUP_ACTIONS = ("ModifyDBClusterParameterGroup", "ModifyDBParameterGroup")


@click.command("api")
@click.argument("action", required=False)
def api_command(action: str | None) -> None:
    """List the AWS API actions that this region lacks, or show how it handles each parameter of ACTION.

    Write ACTION as in AWS's API reference or in the AWS CLI: CreateDBCluster or create-db-cluster.
    """
    if action is None:
        _print_unsupported_actions()
        return
    service, name = _resolve_action(action)
    if not action_support(service)[name]:
        raise CommandError(
            f"{name} is not offered by this local region. `aurora-lab api` lists all such actions."
        )
    for support in parameter_support(service, name):
        _print_member_support(f"{name}, for {support.product}" if support.product else name, support)
    if name in PARAMETER_GROUP_ACTIONS:
        click.echo(
            "  parameters that, with some or all values, have no effect "
            f"here:\n{_wrap(', '.join(sorted(STORED_ONLY_PARAMETERS)))}\n"
        )


def _print_unsupported_actions() -> None:
    for service in PROVIDERS:
        actions = action_support(service)
        unsupported = sorted(name for name, is_supported in actions.items() if not is_supported)
        click.echo(
            f"aws {service}: {len(actions) - len(unsupported)} of {len(actions)} actions are supported. Not supported:"
        )
        click.echo(_wrap(", ".join(unsupported)) + "\n")
    print_message("To see how an action's members are handled: `aurora-lab api CreateDBCluster`.")


def _resolve_action(action: str) -> tuple[str, str]:
    """Return an action's service and its API name. Raise CommandError if it is unknown."""
    by_cli_name = {
        xform_name(name, "-"): (service, name) for service in PROVIDERS for name in action_support(service)
    }
    cli_name = action.lower().replace("_", "-") if {"-", "_"} & set(action) else xform_name(action, "-")
    by_lowercase = {name.replace("-", ""): entry for name, entry in by_cli_name.items()}
    match = by_cli_name.get(cli_name) or by_lowercase.get(action.lower())
    if match is None:
        suggestions = difflib.get_close_matches(cli_name, by_cli_name, n=1)
        hint = (
            f" Did you mean {by_cli_name[suggestions[0]][1]}?"
            if suggestions
            else " `aurora-lab api` lists the unsupported actions."
        )
        raise CommandError(f"None of the services that this command knows has an action {action}.{hint}")
    return match


def _print_member_support(title: str, support: ParameterSupport) -> None:
    click.echo(f"{title}\n")
    for heading, names in (
        ("implemented", support.implemented),
        ("only stored and returned", support.recorded),
    ):
        if names:
            click.echo(f"  {heading}:\n{_wrap(', '.join(sorted(names)))}\n")
    for heading, reason_by_member in (
        ("refused", support.refused),
        ("refused for Aurora MySQL", support.refused_for_mysql),
    ):
        members_by_reason: dict[str, list[str]] = {}
        for name, reason in reason_by_member.items():
            members_by_reason.setdefault(reason, []).append(name)
        if members_by_reason:
            click.echo(f"  {heading}:")
            for reason, refused in members_by_reason.items():
                click.echo(_wrap(f"{', '.join(sorted(refused))}: {reason}"))
            click.echo()


def _wrap(text: str) -> str:
    return textwrap.fill(
        text, WRAP_WIDTH, initial_indent="    ", subsequent_indent="      ", break_on_hyphens=False
    )
