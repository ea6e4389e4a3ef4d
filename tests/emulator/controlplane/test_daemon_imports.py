"""The modules that a region has imported when it is ready. Imports take most of its start-up time."""

import ast
import json
import sys
from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.emulator.runtime.package_cache import cache_folder
from support.commands import run_command

DEFERRED_MODULES = {
    *("botocore.loaders", "botocore.model", "psycopg", "pymysql", "scramp", "cryptography", "moto"),
    *("werkzeug", "cbor2", "difflib", "statistics", "tarfile", "urllib.request", "importlib.metadata"),
    *("unittest", "docker"),
    "aurora_lab.emulator.controlplane.blue_green.steps",
    "aurora_lab.emulator.controlplane.clusters.actions",
    "aurora_lab.emulator.controlplane.clusters.upgrade_steps",
    "aurora_lab.emulator.controlplane.global_databases.steps",
    "aurora_lab.emulator.controlplane.rds_api.provider",
    "aurora_lab.emulator.controlplane.replica_clusters",
    "aurora_lab.emulator.controlplane.rds_instances.steps",
    "aurora_lab.emulator.dataplane.mysql",
    "aurora_lab.emulator.dataplane.rds_backup",
    "aurora_lab.emulator.runtime.mysql.server",
    "aurora_lab.models.billing",
}
MAX_EXPRESSIONS = 119_270
"""The limit on the lab's own code that is imported at start-up. To add more, defer something else."""
PRINT_MODULES = """
import json, os, signal, sys
from aurora_lab.emulator.controlplane import daemon

def report(**message):
    if message.get("ready"):
        files = {name: vars(module).get("__file__") for name, module in sys.modules.copy().items()}
        print(json.dumps(files))
        os.kill(os.getpid(), signal.SIGTERM)

daemon.report_to_parent = report
sys.exit(daemon.main(sys.argv[1:]))
"""


def modules_at_startup(home: Home) -> dict[str, str]:
    """Start a region, and return the files of its modules by name."""
    options = ["--home", home.folder, "--runtime", "embedded", "--templates", cache_folder() / "templates"]
    result = run_command([sys.executable, "-c", PRINT_MODULES, *options], check=True, timeout=None)
    return dict(json.loads(result.stdout))


def count_expressions(file: str) -> int:
    """Tuples don't count, so that splitting a file, or an assignment of several values, doesn't change the sum."""
    nodes = ast.walk(ast.parse(Path(file).read_text(encoding="utf-8")))
    return sum(isinstance(node, ast.expr) and not isinstance(node, ast.Tuple) for node in nodes)


@pytest.mark.extended
def test_startup_defers_heavy_imports_and_stays_within_code_limit(server_folder: Path) -> None:
    home = Home(server_folder / "home")
    modules_at_startup(home)  # the first start may have to create a template
    modules = modules_at_startup(home)
    assert "aurora_lab.emulator.controlplane.lab_api.api" in modules
    assert not DEFERRED_MODULES & modules.keys()
    lab_files = [file for name, file in modules.items() if name.startswith("aurora_lab")]
    assert sum(map(count_expressions, lab_files)) <= MAX_EXPRESSIONS
