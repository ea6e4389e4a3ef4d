"""Whole runs of pytest with the plugin: what they cost, what they leave behind, and a cluster by its URL."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import psutil
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import ProgramCluster, temporary_cluster
from aurora_lab.testing.connection_env import build_database_url, build_program_environment
from aurora_lab.testing.name_resolution import resolvable_endpoints
from support import marks
from support.commands import run_command
from support.waiting import eventually

PYTEST = (sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-p", "no:randomly", "-rs")
UNUSED = """
import sys

def test_nothing_is_loaded_for_it():
    assert not {"boto3", "psycopg", "psutil"} & set(sys.modules)
"""
WAITS = """
import time

def test_waits(aurora):
    print(aurora.environment["AURORA_LAB_HOME"], flush=True)
    aurora.keep_old_names()
    time.sleep(300)
"""
TWO_WORKERS = """
import pytest

@pytest.mark.parametrize("number", range(4))
def test_fails_over(aurora, number):
    aurora.fail_over()
    with aurora.connect() as connection:
        connection.execute("CREATE TABLE note (id int)")
"""
SCOPES = """
import psycopg, pytest

seen = {}

@pytest.fixture(scope="class")
def engine(aurora):
    with psycopg.connect(aurora.url, autocommit=True) as connection:
        connection.execute("CREATE TABLE note (id int)")
        yield connection
        assert connection.info.dbname == aurora.name

class TestShared:
    def test_first(self, engine, aurora):
        engine.execute("INSERT INTO note VALUES (1)")
        seen["shared"] = aurora.name
        aurora.lag(60_000)

    def test_alone(self, request):
        assert request.getfixturevalue("aurora").name != seen["shared"]

    def test_second(self, engine, aurora):
        assert aurora.connect(autocommit=True).execute("TABLE note").fetchall() == [(1,)]
        assert aurora.reader_url

class TestAnother:
    def test_begins_empty(self, engine):
        assert engine.execute("TABLE note").fetchall() == []
"""
EARLY_CONFTEST = """
import os

AT_IMPORT = os.environ["DATABASE_URL"]

def pytest_addoption(parser):
    parser.addoption("--dburi")
"""
EARLY = """
import pytest
from conftest import AT_IMPORT

@pytest.mark.parametrize("number", range(2))
def test_has_it(aurora, pytestconfig, number):
    assert AT_IMPORT == aurora.url
    assert pytestconfig.getoption("--dburi") == f"{aurora.url}?sslmode=require"
"""
OWN_FIXTURE = """
import psutil, pytest

@pytest.fixture
def aurora():
    return "borealis"

def test_starts_nothing(aurora):
    assert (aurora, psutil.Process().children()) == ("borealis", [])
"""
ON_AWS = """
import psycopg, pytest

def test_fails_over(aurora):
    with aurora.connect() as connection:
        connection.execute("CREATE TABLE note (id int)")
    with aurora.measure() as seen:
        aurora.fail_over()
        with aurora.connect() as connection:
            connection.execute("INSERT INTO note VALUES (1)")
    assert 0 < seen.away < 60

def test_crashes(aurora):
    aurora.crash()
    with aurora.connect() as connection:
        connection.execute("CREATE TABLE note (id int)")

def test_reads(aurora):
    with psycopg.connect(aurora.reader_url) as connection:
        assert connection.execute("SELECT pg_is_in_recovery()").fetchone() == (True,)

@pytest.mark.parametrize("what", ["keep_old_names", "expire_tokens"])
def test_is_skipped(aurora, what):
    getattr(aurora, what)()
"""

pytestmark = marks.slow("aurora_lab/testing/fixtures/", "aurora_lab/testing/leasing/")


def plain_environment() -> dict[str, str]:
    """Without this run's own options."""
    return {name: value for name, value in os.environ.items() if not name.startswith("PYTEST")}


def run(folder: Path, test: str, *options: str, within: Sequence[str] = (), **environ: str) -> str:
    """What pytest says about a test."""
    (folder / "test_it.py").write_text(test)
    done = run_command(
        [*within, *PYTEST, *options], cwd=folder, env={**plain_environment(), **environ}, timeout=280
    )
    return done.stdout + done.stderr


def test_it_costs_nothing_where_nobody_asks_for_it(tmp_path: Path) -> None:
    assert "1 passed" in run(tmp_path, UNUSED)


def test_a_project_may_have_another_fixture_of_that_name(tmp_path: Path) -> None:
    assert "1 passed" in run(tmp_path, OWN_FIXTURE)


def test_wider_fixtures_share_a_database_as_long_as_they_live(tmp_path: Path) -> None:
    said = run(tmp_path, SCOPES)
    assert "4 passed in" in said, said


@pytest.mark.parametrize(
    "workers",
    [
        "0",
        pytest.param(
            "2", marks=pytest.mark.ci("several test processes", unless="aurora_lab/testing/fixtures/")
        ),
    ],
)
def test_the_url_is_known_before_tests_are_collected(tmp_path: Path, workers: str) -> None:
    (tmp_path / "conftest.py").write_text(EARLY_CONFTEST)
    said = run(tmp_path, EARLY, "--aurora-env", "--dburi={aurora.url}?sslmode=require", "-n", workers)
    assert "2 passed in" in said, said


def test_a_plugin_that_comes_too_late_for_that_says_so(tmp_path: Path) -> None:
    (tmp_path / "conftest.py").write_text("pytest_plugins = ['aurora_lab.testing.fixtures']")
    said = run(tmp_path, UNUSED, "--aurora-env", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert "add `-p aurora_lab.programs.fixtures`" in said


def test_a_placeholder_with_a_typo_is_refused(tmp_path: Path) -> None:
    assert "{aurora.uri} is not a known placeholder" in run(tmp_path, UNUSED, "--dburi={aurora.uri}")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL], ids=["Ctrl-C", "killed"])
def test_an_interrupted_run_leaves_no_server_behind(tmp_path: Path, number: signal.Signals) -> None:
    (tmp_path / "test_it.py").write_text(WAITS)
    with subprocess.Popen(
        [*PYTEST, "-s"], cwd=tmp_path, env=plain_environment(), stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout is not None
        home = next(word for line in process.stdout for word in line.split() if word.endswith("/home"))
        assert servers_of(home)
        process.send_signal(number)
        process.communicate(timeout=60)
    eventually(lambda: not servers_of(home), "its servers have ended")
    eventually(lambda: not Path(home).parent.exists(), "its files are gone")


def servers_of(home: str) -> list[int]:
    """The processes that have the region's folder on their command line."""
    there = psutil.process_iter(["cmdline"])
    return [process.pid for process in there if home in " ".join(process.info["cmdline"] or ())]


@pytest.mark.ci("several test processes")
def test_each_worker_of_xdist_breaks_a_cluster_of_its_own(tmp_path: Path) -> None:
    assert "4 passed" in run(tmp_path, TWO_WORKERS, "-n", "2")


@pytest.fixture(scope="module")
def on_aws() -> Iterator[ProgramCluster]:
    """A cluster that a run knows only by its URL, and by AWS's API."""
    with temporary_cluster("shop", 1) as cluster:
        # A test may not see its database on the reader at once.
        client.call_lab_api(cluster.home, "replica-lag", {"milliseconds": 500})
        yield cluster


def test_the_same_tests_run_on_a_cluster_by_its_url(tmp_path: Path, on_aws: ProgramCluster) -> None:
    url = build_database_url(on_aws.login, (on_aws.endpoint, on_aws.port))
    aws = {
        name: value
        for name, value in build_program_environment(on_aws, {}).items()
        if name.startswith("AWS_")
    }
    with resolvable_endpoints(on_aws.endpoint_addresses(), os.environ) as way:
        said = run(tmp_path, ON_AWS, "--aurora-url", url, within=way.command_prefix, **aws, **way.variables)
    assert "3 passed, 2 skipped" in said, said
    assert "its DNS updates can't be paused" in said
    left = "SELECT datname FROM pg_database UNION SELECT rolname FROM pg_roles"
    with on_aws.connect() as connection:
        assert not [name for (name,) in connection.execute(left) if name.startswith("aurora_lab_")]


@pytest.mark.parametrize(
    "url", ["", "localhost", "postgresql://me@localhost/x", "postgresql://a.b.eu-west-1.rds.amazonaws.com"]
)
def test_a_url_that_names_no_cluster_is_refused_in_a_sentence(tmp_path: Path, url: str) -> None:
    said = run(tmp_path, UNUSED, f"--aurora-url={url}").strip()
    assert said.startswith("ERROR: --aurora-url needs a cluster's writer endpoint, as postgresql://USER:")
    assert len(said.splitlines()) == 1
