"""Six programs as people write them: the drill names the classic mistake of each, and passes them without it.

The files in `clients/` are the right ones; `aurora-lab drill -- python clients/asyncpg_readings.py` tries one.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.testing.drill.incidents import INCIDENTS
from support.commands import run_command

CLIENTS = Path(__file__).with_name("clients")
SEEDS = range(1, 11)
NOT_HERE = ("password", "token")
"""Incidents that can't happen to a program with a fixed password."""
AT_ONCE = 4
"""Drills side by side: each waits most of the time."""
SECONDS = 600.0
"""The time limit of a drill, on a machine that has more to do."""
JAVA = ("libpostgresql-jdbc-java", "libhikaricp-java", "libslf4j-java")
"""Debian's packages: a driver, a pool, and what the pool logs with."""
JARS = ("postgresql", "HikariCP", "slf4j-api", "slf4j-nop")

pytestmark = [pytest.mark.ci("six programs in the drill"), pytest.mark.timeout(3000)]


@dataclass(frozen=True)
class Client:
    file: str
    incident: str
    """What shows the mistake."""
    mistake: str
    """The drill's name for it."""
    right: str
    wrong: str = ""
    """What many write in place of `right`."""


ALL = (
    # Between two requests, Django looks for dead connections, but this program serves none.
    Client("django_orders.py", "failover", "hangs", "            connection.close()\n"),
    # The connection leads to a reader by now, which answers the pool's ping.
    Client("sqlalchemy_orders.py", "old-names", "writes to a reader", "            engine.dispose()\n"),
    # A key that is new in each try is no key.
    Client(
        "psycopg_pool_payments.py",
        "crash",
        "stores twice",
        "    payment = uuid.uuid4()\n    while True:\n",
        "    while True:\n        payment = uuid.uuid4()\n",
    ),
    # By default, asyncpg waits for an answer as long as it takes.
    Client("asyncpg_readings.py", "vanish", "hangs", ", command_timeout=2"),
    # Without this listener, Node.js ends when an idle connection breaks.
    Client(
        "node_postgres_messages.js",
        "failover",
        "ended",
        'pool.on("error", (error) => console.log(`idle connection: ${error.message}`));\n',
    ),
    # The customer has the ticket, and then COMMIT fails.
    Client(
        "HikariTickets.java",
        "cut",
        "confirms too early",
        "connection.commit();\n            System.out.println(SOLD + ticket);",
        "System.out.println(SOLD + ticket);\n            connection.commit();",
    ),
)


def fetch(folder: Path, *commands: Sequence[str]) -> Path:
    """The folder, with the packages that these commands put into it. Skips the test if they can't be had."""
    for program, *arguments in commands:
        if shutil.which(program) is None:
            pytest.skip(f"{program} is not installed")
        done = run_command([program, *arguments], cwd=folder, timeout=300)
        if done.returncode:
            pytest.skip(f"`{program} {arguments[0]}` failed: {(done.stderr or done.stdout)[-300:]}")
    return folder


@pytest.fixture(scope="session")
def python_packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    install = ("uv", "pip", "install", "--python", sys.executable, "--target", ".", "django")
    return fetch(tmp_path_factory.mktemp("python"), install)


@pytest.fixture(scope="session")
def node_packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    install = ("npm", "install", "--no-audit", "--no-fund", "--prefix", ".", "pg")
    return fetch(tmp_path_factory.mktemp("node"), install) / "node_modules"


@pytest.fixture(scope="session")
def java_packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("java")
    update = [("apt-get", "update", "-q")] if os.geteuid() == 0 else []
    fetch(folder, ("javac", "-version"), *update, ("apt-get", "download", *JAVA))
    fetch(folder, *(("dpkg", "-x", str(package), ".") for package in folder.glob("*.deb")))
    return folder / "usr/share/java"


def started(program: Path, request: pytest.FixtureRequest) -> tuple[list[str], dict[str, str]]:
    """The command that starts a program, and the variables that it needs."""
    if program.suffix == ".py":
        return [sys.executable, str(program)], {"PYTHONPATH": str(request.getfixturevalue("python_packages"))}
    if program.suffix == ".js":
        return ["node", str(program)], {"NODE_PATH": str(request.getfixturevalue("node_packages"))}
    jars = [request.getfixturevalue("java_packages") / f"{name}.jar" for name in JARS]
    path = os.pathsep.join(map(str, [program.parent, *jars]))
    run_command(["javac", "-cp", path, program], check=True)
    return ["java", "-cp", path, program.stem], {}


def drills(
    source: str, program: Path, request: pytest.FixtureRequest, incidents: Sequence[Sequence[str]], *more: str
) -> list[list[dict[str, Any]]]:
    """What a drill with each seed says about the incidents that are meant for it."""
    program.write_text(source, encoding="utf-8")
    command, variables = started(program, request)

    def drill(seed: int, only: Sequence[str]) -> list[dict[str, Any]]:
        options = ["--json", *more, "--seed", str(seed), *(f"--only={name}" for name in only)]
        done = subprocess.run(
            [sys.executable, "-m", "aurora_lab.cli", "drill", *options, "--", *command],
            env={**os.environ, **variables},
            capture_output=True,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        assert done.stdout, done.stderr
        found: list[dict[str, Any]] = json.loads(done.stdout)["incidents"]
        return found

    with ThreadPoolExecutor(AT_ONCE) as several:
        return list(several.map(drill, SEEDS, incidents))


@pytest.mark.parametrize("client", ALL, ids=lambda client: client.file)
def test_the_drill_names_the_mistake(client: Client, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    right = (CLIENTS / client.file).read_text(encoding="utf-8")
    assert right.count(client.right) == 1
    wrong = right.replace(client.right, client.wrong)
    found = drills(wrong, tmp_path / client.file, request, [[client.incident]] * len(SEEDS))
    assert [incident["mistakes"] for (incident,) in found] == [[client.mistake]] * len(SEEDS), found


@pytest.mark.parametrize("client", ALL, ids=lambda client: client.file)
def test_the_drill_passes_what_is_right(
    client: Client, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    right = (CLIENTS / client.file).read_text(encoding="utf-8")
    names = [incident.name for incident in INCIDENTS if incident.name not in NOT_HERE]
    # Half of them for each seed: all of them would take ten minutes more.
    incidents = [names[seed % 2 :: 2] for seed in SEEDS]
    found = drills(right, tmp_path / client.file, request, incidents, "--strikes=1")
    failed = [
        (seed, each) for seed, one in zip(SEEDS, found, strict=True) for each in one if each["mistakes"]
    ]
    assert not failed
