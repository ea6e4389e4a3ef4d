"""Tests the drill on six realistic programs, each with and without its driver's classic mistake.

The files in `clients/` are the correct versions. To try one: `aurora-lab drill -- python
clients/asyncpg_readings.py`.
"""

import json
import os
import shutil
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from support.commands import run_command

CLIENTS = Path(__file__).with_name("clients")
DRILL_TIMEOUT_SECONDS = 600.0
"""Generous enough for a busy machine."""
JAVA_PACKAGES = ("libpostgresql-jdbc-java", "libhikaricp-java", "libslf4j-java")
"""Debian's packages of the driver, the pool and the pool's logging library."""
JARS = ("postgresql", "HikariCP", "slf4j-api", "slf4j-nop")

pytestmark = [pytest.mark.slow, pytest.mark.timeout(3000)]


@dataclass(frozen=True)
class Client:
    file: str
    incident: str
    """The incident that exposes the mistake."""
    mistake: str
    """The drill's name for the mistake."""
    correct_code: str
    faulty_code: str = ""
    """The common mistake that replaces `correct_code`."""


CLIENT_PROGRAMS = (
    # Django checks for dead connections between requests, but this program serves none.
    Client("django_orders.py", "failover", "hangs", "            connection.close()\n"),
    # The connection's server is now a reader, which still answers the pool's ping.
    Client("sqlalchemy_orders.py", "old-names", "writes to a reader", "            engine.dispose()\n"),
    # An idempotency key that changes with each attempt prevents no duplicates.
    Client(
        "psycopg_pool_payments.py",
        "crash",
        "stores twice",
        "    payment = uuid.uuid4()\n    while True:\n",
        "    while True:\n        payment = uuid.uuid4()\n",
    ),
    # By default, asyncpg waits for a response indefinitely.
    Client("asyncpg_readings.py", "vanish", "hangs", ", command_timeout=2"),
    # Without this listener, Node.js exits when an idle connection breaks.
    Client(
        "node_postgres_messages.js",
        "failover",
        "ended",
        'pool.on("error", (error) => console.log(`idle connection: ${error.message}`));\n',
    ),
    # The faulty version confirms the ticket before COMMIT, which then fails.
    Client(
        "HikariTickets.java",
        "cut",
        "confirms too early",
        "connection.commit();\n            System.out.println(SOLD + ticket);",
        "System.out.println(SOLD + ticket);\n            connection.commit();",
    ),
)


def fetch_packages(folder: Path, *commands: Sequence[str]) -> Path:
    """Run the install commands in `folder` and return it. Skip the test if one fails."""
    for program, *arguments in commands:
        if shutil.which(program) is None:
            pytest.skip(f"{program} is not installed")
        result = run_command([program, *arguments], cwd=folder, timeout=300)
        if result.returncode:
            pytest.skip(f"`{program} {arguments[0]}` failed: {(result.stderr or result.stdout)[-300:]}")
    return folder


@pytest.fixture(scope="session")
def python_packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    install = ("uv", "pip", "install", "--python", sys.executable, "--target", ".", "django")
    return fetch_packages(tmp_path_factory.mktemp("python"), install)


@pytest.fixture(scope="session")
def node_packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    install = ("npm", "install", "--no-audit", "--no-fund", "--prefix", ".", "pg")
    return fetch_packages(tmp_path_factory.mktemp("node"), install) / "node_modules"


@pytest.fixture(scope="session")
def java_packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("java")
    update = [("apt-get", "update", "-q")] if os.geteuid() == 0 else []
    fetch_packages(folder, ("javac", "-version"), *update, ("apt-get", "download", *JAVA_PACKAGES))
    fetch_packages(folder, *(("dpkg", "-x", str(package), ".") for package in folder.glob("*.deb")))
    return folder / "usr/share/java"


def prepare_program(program: Path, request: pytest.FixtureRequest) -> tuple[list[str], dict[str, str]]:
    """Return the command and environment variables that run a program. Compile it if necessary."""
    if program.suffix == ".py":
        return [sys.executable, str(program)], {"PYTHONPATH": str(request.getfixturevalue("python_packages"))}
    if program.suffix == ".js":
        return ["node", str(program)], {"NODE_PATH": str(request.getfixturevalue("node_packages"))}
    jars = [request.getfixturevalue("java_packages") / f"{name}.jar" for name in JARS]
    classpath = os.pathsep.join(map(str, [program.parent, *jars]))
    run_command(["javac", "-cp", classpath, program], check=True)
    return ["java", "-cp", classpath, program.stem], {}


def drill(source: str, client: Client, request: pytest.FixtureRequest, *options: str) -> dict[str, Any]:
    """Return the outcome of the incident that exposes the client's mistake."""
    program = request.getfixturevalue("tmp_path") / client.file
    program.write_text(source, encoding="utf-8")
    command, variables = prepare_program(program, request)
    options = ("--json", "--seed=1", f"--only={client.incident}", *options)
    result = run_command(
        [sys.executable, "-m", "aurora_lab.cli", "drill", *options, "--", *command],
        env={**os.environ, **variables},
        timeout=DRILL_TIMEOUT_SECONDS,
    )
    assert result.stdout, result.stderr
    (outcome,) = json.loads(result.stdout)["incidents"]
    return outcome


@pytest.mark.parametrize("client", CLIENT_PROGRAMS, ids=lambda client: client.file)
def test_drill_reports_expected_mistake_of_faulty_client(
    client: Client, request: pytest.FixtureRequest
) -> None:
    source = (CLIENTS / client.file).read_text(encoding="utf-8")
    assert source.count(client.correct_code) == 1
    outcome = drill(source.replace(client.correct_code, client.faulty_code), client, request)
    assert outcome["mistakes"] == [client.mistake], outcome


@pytest.mark.parametrize("client", CLIENT_PROGRAMS, ids=lambda client: client.file)
def test_drill_reports_no_mistakes_for_correct_client(client: Client, request: pytest.FixtureRequest) -> None:
    outcome = drill((CLIENTS / client.file).read_text(encoding="utf-8"), client, request, "--strikes=2")
    assert outcome["mistakes"] == [], outcome
