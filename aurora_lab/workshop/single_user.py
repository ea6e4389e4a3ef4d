"""Runs a learner's JupyterLab as a single-user server of JupyterHub."""

import os
from contextlib import suppress

from aurora_lab.course.places import CourseError
from aurora_lab.jupyter import server
from aurora_lab.workshop.client import CLASS_URL_VARIABLE
lazy from aurora_lab.workshop import reporter

HUB_URL_VARIABLE = "JUPYTERHUB_SERVICE_URL"
"""JupyterHub sets this variable to tell a single-user server where to listen."""
FORK_SERVER_VARIABLE = "AURORA_LAB_FORK_SERVER"
"""Holds the socket of a fork server for this learner's region; see isolation.py."""


def serve_for_jupyterhub(session: server.JupyterSession, notebook: str | None) -> None:
    """Run JupyterLab as a JupyterHub single-user server. Raise CourseError on failure."""
    try:
        # Installed only on a hub's machine.
        from jupyterhub.singleuser import extension  # type: ignore[import-untyped]  # noqa: PLC0415
    except ImportError as error:
        raise CourseError(
            "JupyterHub started this command, but the package jupyterhub is not installed with aurora-lab. "
            "Install the hub's version of it in aurora-lab's environment."
        ) from error
    # `%pip install` would change the Python environment of the whole class.
    packages = session.folder / "packages"
    packages.mkdir(exist_ok=True)
    os.environ["PIP_TARGET"] = str(packages)
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(packages), os.environ.get("PYTHONPATH")]))
    server.import_lab_app()
    reporters = [reporter.__name__] if CLASS_URL_VARIABLE in os.environ else []
    arguments = server.common_server_arguments(session, notebook, "jupyterhub", *reporters)
    if reporters:
        replaced = ("--ServerApp.default_url=", "--LabApp.default_url=")
        arguments = [argument for argument in arguments if not argument.startswith(replaced)]
        arguments += [f"{option}/aurora-lab/start" for option in replaced]
    server.run_server(extension.JupyterHubSingleUser, arguments, session.log, lambda: None)
    if reporters:
        with suppress(CourseError, OSError):  # What the hub misses now is sent at the next start.
            reporter.get_reporter().report()
