"""`serve`: runs one learner's region and JupyterLab together, for a container or a JupyterHub."""

from __future__ import annotations

import os
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.learning import jupyter
from aurora_lab.cli.learning.opening import choose_lesson, enter_session, open_workspace
from aurora_lab.cli.options import home_option, region_options, workspace_option
from aurora_lab.course.places import find_places
from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime.environment import Audience
from aurora_lab.grader import forked

HUB = "JUPYTERHUB_SERVICE_URL"
"""The variable with which a JupyterHub tells a server that it starts where to listen."""
FORK_SERVER = "AURORA_LAB_FORK_SERVER"
"""The variable with the socket of the fork server that started this process; see hub_spawner.py."""


@click.command("serve")
@click.option(
    "--ip", default="127.0.0.1", help="Where to listen (default 127.0.0.1; in a container 0.0.0.0)."
)
@click.option("--port", type=click.IntRange(1, 65535), default=jupyter.FIRST_PORT, help="Default: 8888.")
@workspace_option
@region_options
@home_option
def serve_command(*, ip: str, port: int, workspace: Path | None, runtime: str, scale: float | None) -> None:
    """Serve one learner's region and JupyterLab. Both end together; clusters and their data stay.

    Started by a JupyterHub (in place of `jupyterhub-singleuser`), it listens where the hub says and lets in whom
    the hub lets in. Otherwise it prints its address, with a token.
    """
    places = find_places()
    chosen = choose_lesson(places.lessons, None)
    notebook = chosen.name if chosen else None
    folder = open_workspace(workspace, places.lessons).folder
    home = context.home()
    session = enter_session(home, folder)
    server = os.environ.pop(FORK_SERVER, None)
    launcher = forked.as_program(Path(server)) if server else None
    info = context.start(home, runtime, scale, launcher)
    context.lead_here(home, info, Audience.SHELL)

    def ready(address: str) -> None:
        # To one stream: a container's log may mix two.
        click.echo(f"The region {info.region} is ready. Open this address in your browser:")
        click.echo(address)
        click.echo("Ctrl-C ends JupyterLab and the region; your notebooks and clusters stay.")

    try:
        session.prepare()
        os.chdir(folder)
        if HUB in os.environ:
            serve_hub(session, notebook)
        else:
            with jupyter.free_port(port) as free:
                jupyter.serve(session, notebook, free, False, ready, ip=ip)
    finally:
        # An absent learner shouldn't take memory, and a container would end the region less gently.
        client.stop_region(home)


def serve_hub(session: jupyter.Session, notebook: str | None) -> None:
    """Run JupyterLab as the server of one of the hub's users. Raises CommandError."""
    try:
        # Installed only on a hub's machine.
        from jupyterhub.singleuser import extension  # type: ignore[import-untyped]  # noqa: PLC0415
    except ImportError as error:
        raise CommandError(
            "A JupyterHub has started this, and the package jupyterhub is not installed beside aurora-lab. "
            "Install it there, in the hub's version."
        ) from error
    jupyter.load()
    arguments = jupyter.shared_arguments(session, notebook, "jupyterhub")
    jupyter.run(extension.JupyterHubSingleUser, arguments, session.log, lambda: None)
