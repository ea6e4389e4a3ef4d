"""Tests of the region's Docker image, used as docs/applications/container.md describes."""

import gzip
import json
import lzma
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from support import ROOT
from support.commands import run_command
from support.live.debian_image import ensure_base_image
from support.waiting import eventually

EXAMPLES = ROOT / "docker" / "region" / "examples"
IMAGE = "aurora-lab/region:0.5.0"
WRITER = "aurora.cluster-clocalregion.us-west-2.rds.amazonaws.com"
READER = "aurora.cluster-ro-clocalregion.us-west-2.rds.amazonaws.com"
CA_FILE = "/data/certificates/global-bundle.pem"
INIT_FOLDER = "/docker-entrypoint-initdb.d"
STEPS_SQL = "SELECT string_agg(name, ',' ORDER BY number), current_user, current_database() FROM steps"
STEPS = "gz,xz,sourced,executed"
TIMEOUT_SECONDS = 300.0
TESTCONTAINERS_ENVIRONMENT = {
    **os.environ,
    "TC_MAX_TRIES": "600",
    "TESTCONTAINERS_RYUK_DISABLED": "true",
    # The engine runs on this machine, even if Testcontainers takes the machine for a container.
    "TESTCONTAINERS_CONNECTION_MODE": "docker_host",
    "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1",
}
"""Lets Testcontainers wait longer on a busy machine. Disables Ryuk, its cleanup container, to avoid an image pull."""

pytestmark = [
    pytest.mark.containers,
    pytest.mark.timeout(2400),
]


@pytest.fixture(scope="module", autouse=True)
def image(container_skip_reason: str | None) -> None:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    if shutil.which("dpkg-query") is None:
        pytest.skip("dpkg is not installed, and the base image is made of Debian's packages")
    options = [
        "--build-arg",
        f"BASE={ensure_base_image()}",
        "--tag",
        IMAGE,
        "--file",
        "docker/region/Dockerfile",
    ]
    built = subprocess.run(
        ["docker", "build", *options, "."],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=2000,
        check=False,
    )
    assert built.returncode == 0, built.stdout[-3000:]


def docker(*arguments: str) -> str:
    result = run_command(["docker", *arguments], timeout=TIMEOUT_SECONDS)
    assert result.returncode == 0, result.stderr
    return result.stdout.strip()


@contextmanager
def run_container(*options: str) -> Iterator[str]:
    """Start a container of the image, and yield its id once it is healthy."""
    start = time.monotonic()
    container = docker("run", "--detach", "--env", "POSTGRES_PASSWORD=postgres", *options, IMAGE)
    try:
        eventually(lambda: health(container) == "healthy", "the container is healthy", TIMEOUT_SECONDS)
        print(f"healthy after {time.monotonic() - start:.1f} s")
        yield container
    except BaseException:
        print(docker("logs", container))
        raise
    finally:
        docker("rm", "--force", "--volumes", container)


def health(container: str) -> str:
    return str(json.loads(docker("inspect", container))[0]["State"]["Health"]["Status"])


def run_psql(container: str, sql: str, host: str = "localhost", **options: str) -> str:
    """Run psql in the container, and return its output."""
    settings = {"host": host, "user": "postgres", "password": "postgres", "sslmode": "require", **options}
    return docker(
        "exec", container, "psql", "-XAt", " ".join(f"{k}={v}" for k, v in settings.items()), "-c", sql
    )


def test_python_testcontainers_example_passes(tmp_path: Path) -> None:
    shutil.copy(EXAMPLES / "test_failover.py", tmp_path)
    result = run_command(
        [sys.executable, "-m", "pytest", tmp_path], cwd=tmp_path, env=TESTCONTAINERS_ENVIRONMENT, timeout=900
    )
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.fixture(scope="module")
def node_project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if shutil.which("npm") is None:
        pytest.skip("there is no npm")
    folder = tmp_path_factory.mktemp("node")
    shutil.copy(EXAMPLES / "package.json", folder)
    result = run_command(["npm", "install", "--no-audit", "--no-fund"], cwd=folder, timeout=900)
    assert result.returncode == 0, result.stdout + result.stderr
    return folder


def test_node_testcontainers_example_passes(node_project: Path) -> None:
    example = (EXAMPLES / "failover.test.js").read_text(encoding="utf-8")
    with_timeout = example.replace(".start()", ".withStartupTimeout(600_000).start()")
    (node_project / "failover.test.js").write_text(with_timeout, encoding="utf-8")
    result = run_command(["npm", "test"], cwd=node_project, env=TESTCONTAINERS_ENVIRONMENT, timeout=900)
    assert result.returncode == 0, result.stdout + result.stderr


def test_network_aliases_and_ports_reach_writer_and_reader() -> None:
    network = docker("network", "create", f"aurora-lab-test-{os.getpid()}")
    names = [word for name in (WRITER, READER, "database") for word in ("--network-alias", name)]
    try:
        with run_container("--network", network, *names) as container:
            recovering = "SELECT pg_is_in_recovery()"
            verified = {"sslmode": "verify-full", "sslrootcert": CA_FILE}
            assert run_psql(container, recovering, WRITER, **verified) == "f"
            assert run_psql(container, recovering, READER, **verified) == "t"
            assert run_psql(container, recovering, "database") == "f"
            assert run_psql(container, recovering, "database", port="5433") == "t"
    finally:
        docker("network", "rm", network)


def test_container_stops_with_exit_code_0_and_volume_keeps_data() -> None:
    volume = docker("volume", "create")
    try:
        with run_container("--volume", f"{volume}:/data") as container:
            run_psql(container, "CREATE TABLE kept AS SELECT 42 AS answer")
            start = time.monotonic()
            docker("stop", "--time", "60", container)
            print(f"stopped after {time.monotonic() - start:.1f} s")
            assert docker("inspect", "--format", "{{.State.ExitCode}}", container) == "0"
        with run_container("--volume", f"{volume}:/data") as container:
            assert run_psql(container, "SELECT answer FROM kept") == "42"
    finally:
        docker("volume", "rm", volume)


@pytest.mark.parametrize(("password", "cause"), [("secret", "rdsadmin"), ("", "needs a password")])
def test_reserved_user_name_or_missing_password_prints_one_line_error(password: str, cause: str) -> None:
    variables = ["--env", "POSTGRES_USER=rdsadmin", "--env", f"POSTGRES_PASSWORD={password}"]
    result = run_command(["docker", "run", "--rm", *variables, IMAGE], timeout=TIMEOUT_SECONDS)
    assert result.returncode == 1
    assert cause in result.stderr
    assert len(result.stderr.splitlines()) == 1


def test_other_command_runs_in_place_of_the_region() -> None:
    assert docker("run", "--rm", IMAGE, "bash", "-c", "id -un") == "aurora"


@pytest.fixture
def scripts(tmp_path: Path) -> Path:
    """Init scripts of each kind. The slow one shows whether a client is let in too early."""
    folder = tmp_path / "init"
    folder.mkdir()
    insert = "INSERT INTO steps VALUES ('{}');".format
    for name, content in {
        "1 schema.sql": b"CREATE EXTENSION pgcrypto; CREATE TABLE steps (name text, number serial);",
        "2.sql.gz": gzip.compress(insert("gz").encode()),
        "3.sql.xz": lzma.compress(insert("xz").encode()),
        "more.sh": f'sleep 3; docker_process_sql -c "{insert("sourced")}"'.encode(),
        "Seed.sh": f'#!/bin/sh\npsql -U "$POSTGRES_USER" -d "$POSTGRES_DB" -c "{insert("executed")}"'.encode(),
        "README.md": b"It is no script.",
    }.items():
        (folder / name).write_bytes(content)
        (folder / name).chmod(0o755 if name == "Seed.sh" else 0o644)
    folder.chmod(0o755)
    return folder


def test_python_module_gets_its_names_and_finds_the_scripts_data(scripts: Path, tmp_path: Path) -> None:
    program = f"""
import psycopg
from testcontainers.community.postgres import PostgresContainer

container = PostgresContainer({IMAGE!r}, username="user", password="p@ss/wo:rd", dbname="test-db", driver=None)
with container.with_volume_mapping({str(scripts)!r}, {INIT_FOLDER!r}):
    with psycopg.connect(container.get_connection_url()) as connection:
        print(*connection.execute({STEPS_SQL!r}).fetchone())
"""
    result = run_command(
        [sys.executable, "-c", program], cwd=tmp_path, env=TESTCONTAINERS_ENVIRONMENT, timeout=900
    )
    assert result.stdout.split() == [STEPS, "user", "test-db"], result.stderr


def test_node_module_gets_its_names_and_finds_the_scripts_data(scripts: Path, node_project: Path) -> None:
    program = f"""
import {{ PostgreSqlContainer }} from "@testcontainers/postgresql";
import pg from "pg";

const container = await new PostgreSqlContainer("{IMAGE}")
  .withUsername("test-user").withPassword("secret").withDatabase("user").withStartupTimeout(600_000)
  .withCopyDirectoriesToContainer([{{ source: "{scripts}", target: "{INIT_FOLDER}" }}]).start();
try {{
  const ssl = {{ rejectUnauthorized: false }};
  const client = new pg.Client({{ connectionString: container.getConnectionUri(), ssl }});
  await client.connect();
  console.log(...Object.values((await client.query("{STEPS_SQL}")).rows[0]));
  await client.end();
}} finally {{
  await container.stop();
}}
"""
    command = ["node", "--input-type=module", "--eval", program]
    result = run_command(command, cwd=node_project, env=TESTCONTAINERS_ENVIRONMENT, timeout=900)
    assert result.stdout.split() == [STEPS, "test-user", "user"], result.stderr


def test_failed_script_stops_the_container_and_the_mended_scripts_run_once(scripts: Path) -> None:
    volume = docker("volume", "create")
    options = ["--volume", f"{volume}:/data", "--volume", f"{scripts}:{INIT_FOLDER}:ro"]
    options += ["--env", "POSTGRES_PASSWORD=a:b\\c"]
    (broken := scripts / "6.sql").write_text("SELECT 1;\nSELECT * FROM missing;")
    broken.chmod(0o644)
    try:
        command = ["docker", "run", "--rm", *options, IMAGE, "-c", "max_connections=77"]
        result = run_command(command, timeout=TIMEOUT_SECONDS)
        assert (result.returncode, "ready to accept" in result.stdout) == (1, False)
        assert '6.sql:2: ERROR:  relation "missing" does not exist' in result.stderr
        assert result.stderr.endswith(f"The init script {INIT_FOLDER}/6.sql failed, or called exit.\n")
        broken.unlink()
        for _ in range(2):
            with run_container(*options) as container:
                output = docker("exec", container, "psql", "-XAt", "-U", "postgres", "-c", STEPS_SQL)
                assert output == f"{STEPS}|postgres|postgres"
    finally:
        docker("volume", "rm", volume)
