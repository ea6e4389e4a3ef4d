"""The region's image, built and used as docker/README.md says: by Testcontainers, in a network, with a volume."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from support.commands import run_command
from support.live.debian_image import ensure_base_image
from support.waiting import eventually

ROOT = Path(__file__).resolve().parents[3]
EXAMPLES = ROOT / "docker" / "region" / "examples"
IMAGE = "aurora-lab/region:0.1.0"
WRITER = "aurora.cluster-clocalregion.us-west-2.rds.amazonaws.com"
READER = "aurora.cluster-ro-clocalregion.us-west-2.rds.amazonaws.com"
CA_FILE = "/data/certificates/global-bundle.pem"
SECONDS = 300.0
PATIENT = {**os.environ, "TC_MAX_TRIES": "600", "TESTCONTAINERS_RYUK_DISABLED": "true"}
"""For Testcontainers: a busy machine takes long, and the container that cleans up would have to be pulled."""

pytestmark = [
    pytest.mark.containers,
    pytest.mark.timeout(2400),
]


@pytest.fixture(scope="module", autouse=True)
def image(container_skip_reason: str | None) -> None:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    if shutil.which("dpkg-query") is None:
        pytest.skip("the base image is made of Debian's packages, and this is another system")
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


def docker(*words: str) -> str:
    done = run_command(["docker", *words], timeout=SECONDS)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


@contextmanager
def running(*options: str) -> Iterator[str]:
    """A container of the image that is healthy."""
    began = time.monotonic()
    container = docker("run", "--detach", *options, IMAGE)
    try:
        eventually(lambda: health(container) == "healthy", "the container is healthy", SECONDS)
        print(f"healthy after {time.monotonic() - began:.1f} s")
        yield container
    except BaseException:
        print(docker("logs", container))
        raise
    finally:
        docker("rm", "--force", "--volumes", container)


def health(container: str) -> str:
    return str(json.loads(docker("inspect", container))[0]["State"]["Health"]["Status"])


def ask(container: str, sql: str, host: str = "localhost", **options: str) -> str:
    """What psql in the container prints."""
    words = {"host": host, "user": "postgres", "password": "postgres", "sslmode": "require", **options}
    return docker(
        "exec", container, "psql", "-XAt", " ".join(f"{k}={v}" for k, v in words.items()), "-c", sql
    )


def test_python(tmp_path: Path) -> None:
    shutil.copy(EXAMPLES / "test_failover.py", tmp_path)
    done = run_command([sys.executable, "-m", "pytest", tmp_path], cwd=tmp_path, env=PATIENT, timeout=900)
    assert done.returncode == 0, done.stdout + done.stderr


def test_node(tmp_path: Path) -> None:
    if shutil.which("npm") is None:
        pytest.skip("there is no npm")
    shutil.copy(EXAMPLES / "package.json", tmp_path)
    example = (EXAMPLES / "failover.test.js").read_text(encoding="utf-8")
    patient = example.replace(".start()", ".withStartupTimeout(600_000).start()")
    (tmp_path / "failover.test.js").write_text(patient, encoding="utf-8")
    for command in (["npm", "install", "--no-audit", "--no-fund"], ["npm", "test"]):
        done = run_command(command, cwd=tmp_path, env=PATIENT, timeout=900)
        assert done.returncode == 0, done.stdout + done.stderr


def test_endpoints_have_their_names_in_a_network() -> None:
    network = docker("network", "create", f"aurora-lab-test-{os.getpid()}")
    names = [word for name in (WRITER, READER, "database") for word in ("--network-alias", name)]
    try:
        with running("--network", network, *names) as container:
            recovering = "SELECT pg_is_in_recovery()"
            verified = {"sslmode": "verify-full", "sslrootcert": CA_FILE}
            assert ask(container, recovering, WRITER, **verified) == "f"
            assert ask(container, recovering, READER, **verified) == "t"
            assert ask(container, recovering, "database") == "f"
            assert ask(container, recovering, "database", port="5433") == "t"
    finally:
        docker("network", "rm", network)


def test_it_ends_cleanly_and_a_volume_keeps_the_data() -> None:
    volume = docker("volume", "create")
    try:
        with running("--volume", f"{volume}:/data") as container:
            ask(container, "CREATE TABLE kept AS SELECT 42 AS answer")
            began = time.monotonic()
            docker("stop", "--time", "60", container)
            print(f"stopped after {time.monotonic() - began:.1f} s")
            assert docker("inspect", "--format", "{{.State.ExitCode}}", container) == "0"
        with running("--volume", f"{volume}:/data") as container:
            assert ask(container, "SELECT answer FROM kept") == "42"
    finally:
        docker("volume", "rm", volume)


def test_a_wrong_setting_is_one_sentence() -> None:
    done = run_command(["docker", "run", "--rm", "--env", "POSTGRES_USER=rdsadmin", IMAGE], timeout=SECONDS)
    assert done.returncode == 1
    assert "MasterUsername" in done.stderr
    assert len(done.stderr.splitlines()) == 1
