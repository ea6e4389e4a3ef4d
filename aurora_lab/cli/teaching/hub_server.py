"""Runs `aurora-lab serve` for a JupyterHub user. Importing this module preloads all its dependencies.

The fork server imports it once, and forks each learner's JupyterLab from there; see workshop/spawner.py.
"""

from __future__ import annotations

import importlib

from aurora_lab.cli.main import main as command
from aurora_lab.jupyter import server

PRELOADED_MODULES = (
    *("aurora_lab.cli.teaching.serve", "jupyterhub.singleuser.extension", "jupyter_server_terminals.app"),
    *("jupyter_server_terminals.handlers", "jupyter_core.migrate", "terminado"),
    "aurora_lab.workshop.reporter",
)
"""Modules that the command or JupyterLab would otherwise import later."""

server.import_lab_app()
for name in PRELOADED_MODULES:
    importlib.import_module(name)


def main(arguments: list[str]) -> None:
    command(arguments)
