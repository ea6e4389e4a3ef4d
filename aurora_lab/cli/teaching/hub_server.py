"""Runs `aurora-lab serve` for a JupyterHub user. Importing this module preloads all its dependencies.

The fork server imports it once, and forks each learner's JupyterLab from there; see workshop/spawner.py.
"""

import importlib
import json

from aurora_lab.cli.main import main as command
from aurora_lab.jupyter import server
from aurora_lab.workshop.isolation import run_isolated

PRELOADED_MODULES = (
    *("aurora_lab.cli.teaching.serve", "jupyterhub.singleuser.extension", "jupyter_server_terminals.app"),
    *("jupyter_server_terminals.handlers", "jupyter_core.migrate", "terminado"),
    *("aurora_lab.workshop.reporter", "aurora_lab.emulator.endpoints.signing"),
    *server.SERVER_EXTENSIONS,
)
"""Modules that the command or JupyterLab would otherwise import later."""

server.import_lab_app()
for name in PRELOADED_MODULES:
    importlib.import_module(name)


def main(arguments: list[str]) -> int:
    """The first argument is the spec for `run_isolated`."""
    return run_isolated(json.loads(arguments[0]), lambda: _serve(arguments[1:]))


def _serve(arguments: list[str]) -> int:
    try:
        command(arguments)
    except SystemExit as error:
        return int(bool(error.code))
    return 0
