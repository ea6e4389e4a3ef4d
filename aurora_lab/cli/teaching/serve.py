"""`aurora-lab serve`: runs one learner's region and JupyterLab, for a container or a JupyterHub."""

import os
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.learning.open import (
    activate_jupyter_session,
    choose_lesson,
    locate_notebook,
    prepare_workspace,
    update_home_page,
)
from aurora_lab.cli.options import home_option, startup_options, workspace_option
from aurora_lab.common.environment import Audience
from aurora_lab.course.places import HOME_PAGE
from aurora_lab.emulator.client import client
from aurora_lab.grader import forked
from aurora_lab.jupyter import server
from aurora_lab.workshop.single_user import FORK_SERVER_VARIABLE, HUB_URL_VARIABLE, serve_for_jupyterhub

LOOPBACK = "127.0.0.1"


@click.command("serve")
@click.option(
    "--ip",
    default=LOOPBACK,
    help="The address to listen on (default 127.0.0.1; use 0.0.0.0 in a container).",
    show_default=False,
)
@click.option(
    "--port",
    type=click.IntRange(1, 65535),
    default=server.FIRST_PORT,
    help="JupyterLab's port (default 8888).",
    show_default=False,
)
@click.argument("jupyter_options", nargs=-1, metavar="[-- JUPYTER_OPTION…]")
@workspace_option
@startup_options
@home_option
def serve_command(
    *,
    ip: str,
    port: int,
    jupyter_options: tuple[str, ...],
    workspace: Path | None,
    runtime: str,
    scale: float | None,
) -> None:
    """Serve one learner's region and JupyterLab. Both stop together; clusters and their data are kept.

    When JupyterHub starts it (in place of `jupyterhub-singleuser`), it uses the hub's address and authentication.
    Otherwise it prints its address, with a token. A host such as Binder can instead give JupyterLab's own options
    for the address and the token, after --.
    """
    if jupyter_options and not jupyter_options[0].startswith("--"):
        raise click.UsageError(f"{jupyter_options[0]} isn't an option of JupyterLab.")
    if jupyter_options and (ip, port) != (LOOPBACK, server.FIRST_PORT):
        raise click.UsageError("With options for JupyterLab, give --ip and --port among them, after --.")
    folder = prepare_workspace(workspace).folder
    home = context.get_home()
    session = activate_jupyter_session(home, folder)
    fork_server = os.environ.pop(FORK_SERVER_VARIABLE, None)
    launcher = forked.persistent_region_launcher(Path(fork_server)) if fork_server else None
    info = context.start_region(home, runtime, scale, launcher)
    context.activate_region_environment(home, info, Audience.SHELL)

    def on_ready(address: str) -> None:
        # Print everything to stdout, because a container's log may mix up the order of stdout and stderr.
        click.echo(f"The region {info.region} is ready. Open this address in your browser:")
        click.echo(address)
        click.echo("Ctrl-C stops JupyterLab and the region. Your notebooks and clusters are kept.")

    try:
        session.write_config()
        os.chdir(folder)
        if jupyter_options:
            update_home_page(home, folder, hide_answers=True)
            arguments = [
                *jupyter_options,
                "--no-browser",
                *server.common_server_arguments(session, HOME_PAGE),
            ]
            server.run_server(server.import_lab_app(), arguments, session.log, lambda: None)
        elif HUB_URL_VARIABLE in os.environ:
            lesson = choose_lesson(None)
            serve_for_jupyterhub(session, locate_notebook(folder, lesson) if lesson else None)
        else:
            update_home_page(home, folder, hide_answers=True)
            with server.reserve_port(port) as jupyter_port:
                server.serve_jupyterlab(session, HOME_PAGE, jupyter_port, on_ready, ip=ip)
    finally:
        # Stop the region together with JupyterLab. That frees its memory when the learner has left, and shuts it down
        # cleanly before a stopping container kills it.
        client.stop_region(home)
