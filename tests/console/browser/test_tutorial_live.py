"""Does AWS's getting-started tutorial by clicking, on real servers, in the console that `aurora-lab console` serves."""

import os
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from playwright.sync_api import Locator, expect

from aurora_lab.common.home import Home
from support.console.page import ConsolePage
from support.console.regions import real_region
from support.console.replay import Recorder, Step
from support.console.scripts import ScriptRunner
from support.waiting import eventually

pytestmark = [pytest.mark.browser, pytest.mark.timeout(600)]

CLUSTER, FIRST, SECOND = "database-1", "database-1-instance-1", "database-1-instance-2"
WHO_ANSWERS = "SELECT aurora_db_instance_identifier(), pg_is_in_recovery(), note FROM visits"


@contextmanager
def run_console_command(home: Home) -> Iterator[str]:
    command = [sys.executable, "-m", "aurora_lab.cli", "console", "--no-browser"]
    environment = {**os.environ, "AURORA_LAB_HOME": str(home.folder)}
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        try:
            yield process.stdout.readline().strip()
        finally:
            process.terminate()


def copy(console: ConsolePage, container: Locator) -> str:
    """Press the button Copy in a part of the page, and return the clipboard's text."""
    button = container.get_by_role("button", name="Copy")
    button.click()
    expect(button).to_have_attribute("data-copied", "")
    return str(console.page.evaluate("navigator.clipboard.readText()"))


def copy_psql_line(console: ConsolePage) -> str:
    return copy(console, console.page.get_by_role("definition").filter(has_text="psql -h"))


def run_psql(runner: ScriptRunner, home: Home, line: str, sql: str) -> str:
    """Run a copied line in a shell that is set up as the page says. Return its output, or its error."""
    script = f'eval "$(aurora-lab env)"\n{line} -qAtc {shlex.quote(sql)} 2>&1 || true'
    return runner.run(home, "cli", script).strip()


@pytest.mark.slow
def test_create_connect_add_reader_fail_over_and_delete(recorder: Recorder) -> None:
    with recorder.record_and_replay(start_region=real_region, serve=run_console_command) as console:

        def expect_answer(line: str, answer: str) -> None:
            """An endpoint may resolve to the old instance until its TTL ends."""
            eventually(lambda: run_psql(recorder.runner, console.home, line, WHO_ANSWERS) == answer, answer)

        console.follow("Create database")
        console.fill({"Easy create": True, "Aurora (PostgreSQL Compatible)": True, "Dev/Test": True})
        console.fill_password()
        console.perform("create-database", "Create database")
        console.expect_row(CLUSTER, "Available", "Regional cluster", "1 instance")
        console.expect_row(FIRST, "Available", "Writer instance")

        console.follow(CLUSTER)
        writer_line = copy_psql_line(console)
        writer_host, reader_host = (copy(console, console.row(kind)) for kind in ("Writer", "Reader"))
        assert writer_host in writer_line
        reader_line = writer_line.replace(writer_host, reader_host)
        sql = "CREATE TABLE visits AS SELECT 'hello' AS note"
        assert run_psql(recorder.runner, console.home, writer_line, sql) == ""
        expect_answer(reader_line, f"{FIRST}|f|hello")

        console.choose_action(CLUSTER, "Add reader")
        console.perform("add-reader", "Add reader")
        console.expect_row(SECOND, "Available", "Reader instance")
        expect_answer(reader_line, f"{SECOND}|t|hello")

        console.choose_action(SECOND, "Failover")
        console.perform("failover", "Failover")
        console.expect_row(SECOND, "Writer instance")
        console.expect_row(FIRST, "Available", "Reader instance")
        expect_answer(writer_line, f"{SECOND}|f|hello")
        expect_answer(reader_line, f"{FIRST}|t|hello")

        for name in (FIRST, SECOND, CLUSTER):
            console.choose_action(name, "Delete")
            console.fill({"Create final snapshot?": False} if name == CLUSTER else {})
            console.fill({"To confirm, type delete me": "delete me"})
            state = console.perform("delete", "Delete")
            expect(console.row(name)).to_have_count(0)
        assert (state["DBClusters"], state["DBInstances"]) == ({}, {})

        # The replay then runs all actions again as one script, which works only if each waits for its result.
        console.navigate("Code history")
        joined = console.read_code(console.page.locator("details[data-action=all]"))
        assert joined.scripts["cli"] == "\n\n".join(step.code.scripts["cli"] for step in console.steps)
        console.steps.append(Step(joined, state))


@pytest.mark.slow
def test_psql_line_of_an_express_cluster_signs_in_with_a_token(recorder: Recorder) -> None:
    with recorder.record_and_replay(start_region=real_region) as console:
        console.follow("Create with express configuration")
        console.perform("create-database", "Create database")
        console.open_database(CLUSTER)
        assert (
            run_psql(recorder.runner, console.home, copy_psql_line(console), "SELECT current_user")
            == "postgres"
        )
