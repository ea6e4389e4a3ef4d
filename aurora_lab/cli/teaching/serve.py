"""`aurora-lab serve`: runs one learner's region and JupyterLab, for a container or a JupyterHub."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.learning import jupyter
from aurora_lab.cli.learning.open import (
    activate_jupyter_session,
    choose_lesson,
    prepare_workspace,
    update_home_page,
)
from aurora_lab.cli.options import home_option, startup_options, workspace_option
from aurora_lab.common.environment import Audience
from aurora_lab.course.overview.class_client import CLASS_URL_VARIABLE
from aurora_lab.course.places import HOME_PAGE, CourseError
from aurora_lab.emulator.client import client
from aurora_lab.grader import forked

LOOPBACK = "127.0.0.1"
HUB_URL_VARIABLE = "JUPYTERHUB_SERVICE_URL"
"""JupyterHub sets this variable to tell a single-user server where to listen."""
FORK_SERVER_VARIABLE = "AURORA_LAB_FORK_SERVER"
"""Holds the socket path of the fork server that started this process; see hub_spawner.py."""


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
    default=jupyter.FIRST_PORT,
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
    if jupyter_options and (ip, port) != (LOOPBACK, jupyter.FIRST_PORT):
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
                *jupyter.common_server_arguments(session, HOME_PAGE),
            ]
            jupyter.run_server(jupyter.import_lab_app(), arguments, session.log, lambda: None)
        elif HUB_URL_VARIABLE in os.environ:
            # In a class, the instructor chooses the path.
            lesson = choose_lesson(None)
            serve_for_jupyterhub(session, lesson.path.name if lesson else None)
        else:
            update_home_page(home, folder, hide_answers=True)
            with jupyter.reserve_port(port) as jupyter_port:
                jupyter.serve_jupyterlab(session, HOME_PAGE, jupyter_port, False, on_ready, ip=ip)
    finally:
        # Stop the region together with JupyterLab. That frees its memory when the learner has left, and shuts it down
        # cleanly before a stopping container kills it.
        client.stop_region(home)


def serve_for_jupyterhub(session: jupyter.JupyterSession, notebook: str | None) -> None:
    """Run JupyterLab as a JupyterHub single-user server. Raise CommandError on failure."""
    try:
        # Installed only on a hub's machine.
        from jupyterhub.singleuser import extension  # type: ignore[import-untyped]
    except ImportError as error:
        raise CommandError(
            "JupyterHub started this command, but the package jupyterhub is not installed with aurora-lab. "
            "Install the hub's version of it in aurora-lab's environment."
        ) from error
    # `%pip install` would change the Python environment of the whole class.
    packages = session.folder / "packages"
    packages.mkdir(exist_ok=True)
    os.environ["PIP_TARGET"] = str(packages)
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(packages), os.environ.get("PYTHONPATH")]))
    jupyter.import_lab_app()
    from aurora_lab.cli.teaching import class_reporter  # needs JupyterLab's modules

    reporters = [class_reporter.__name__] if CLASS_URL_VARIABLE in os.environ else []
    arguments = jupyter.common_server_arguments(session, notebook, "jupyterhub", *reporters)
    jupyter.run_server(extension.JupyterHubSingleUser, arguments, session.log, lambda: None)
    if reporters:
        with suppress(CourseError, OSError):  # What the hub misses now is sent at the next start.
            class_reporter.get_reporter().report(check_in=False)
