"""What a region has imported when it is ready: most of a start's time goes into imports."""

from __future__ import annotations

import json
import sys
from pathlib import Path

from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime.package_cache import cache_folder
from support.commands import run_command

LATER = {
    *(
        "botocore.loaders",
        "botocore.model",
        "psycopg",
        "pymysql",
        "scramp",
        "cryptography",
        "moto",
        "werkzeug",
    ),
    *("cbor2", "difflib", "statistics", "tarfile"),
    *(
        "urllib.request",
        "importlib.metadata",
        "unittest",
        "docker",
        "aurora_lab.emulator.controlplane.rds.provider",
    ),
    *(
        "aurora_lab.models.billing",
        "aurora_lab.emulator.dataplane.mysql",
        "aurora_lab.emulator.runtime.mysql.server",
    ),
}
MOST_OWN = 215
"""A module of the lab's takes a millisecond. Whoever needs more at the start may find others that can wait."""
PROGRAM = """
import json, os, signal, sys
from aurora_lab.emulator.controlplane import daemon

def say(**message):
    if message.get("ready"):
        print(json.dumps(list(sys.modules)))
        os.kill(os.getpid(), signal.SIGTERM)

daemon.report_to_parent = say
sys.exit(daemon.main(sys.argv[1:]))
"""


def imported(home: Home) -> set[str]:
    options = [
        "--home",
        str(home.folder),
        "--runtime",
        "embedded",
        "--templates",
        str(cache_folder() / "templates"),
    ]
    return set(
        json.loads(run_command([sys.executable, "-c", PROGRAM, *options], check=True, timeout=None).stdout)
    )


def test_a_region_is_ready_before_it_loads_what_requests_need(server_folder: Path) -> None:
    home = Home(server_folder / "home")
    imported(home)  # the first start may have to make a template
    found = imported(home)
    assert "aurora_lab.emulator.controlplane.lab_api.api" in found
    assert not LATER & found
    assert sum(name.startswith("aurora_lab") for name in found) <= MOST_OWN
