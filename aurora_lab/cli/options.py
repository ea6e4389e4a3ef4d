"""Options that several commands share."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE, MAX_SCALE, MIN_SCALE

RUNTIMES = ("auto", "embedded", "containers")


def _set_home(_ctx: click.Context, _parameter: click.Parameter, value: Path | None) -> None:
    """Set the home in this process's environment, so that its children use it, too."""
    if value is not None:
        os.environ["AURORA_LAB_HOME"] = str(value.expanduser().absolute())


def _validate_scale(_ctx: click.Context, _parameter: click.Parameter, value: float | None) -> float | None:
    if value is not None and not MIN_SCALE <= value <= MAX_SCALE:  # unlike click's range, this refuses NaN
        raise click.BadParameter(f"it must be a number from {MIN_SCALE:g} to {MAX_SCALE:g}.")
    return value


home_option = click.option(
    "--home",
    type=click.Path(path_type=Path),
    callback=_set_home,
    expose_value=False,
    help="The region's folder (default: $AURORA_LAB_HOME, or one in your data folder; for root, in /var/lib).",
)
aws_region_option = click.option("--region", help="Use another of the lab's AWS Regions, such as eu-west-1.")
workspace_option = click.option(
    "--workspace",
    type=click.Path(path_type=Path),
    help="Your folder of notebooks (default: $AURORA_LAB_WORKSPACE, or ~/aurora-lab unless that is a clone).",
)
yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")


def startup_options[F: Callable[..., Any]](command: F) -> F:
    """Add `--runtime` and `--scale`, which control how a region is started."""
    command = click.option(
        "--scale",
        type=float,
        callback=_validate_scale,
        help=f"How many times faster than on AWS the lab clock runs (default {DEFAULT_SCALE:g}).",
    )(command)
    return click.option(
        "--runtime",
        type=click.Choice(RUNTIMES),
        default="auto",
        help=(
            "How to run the database servers. auto runs them as processes, unless the home has run containers."
        ),
    )(command)
