"""Runs `aurora-lab drill` on small programs, and tests its findings and exit codes."""

import json
import random
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import MagicMock, Mock
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from aurora_lab.cli import drill as command
from aurora_lab.testing.drill.findings import record_mistakes
from aurora_lab.testing.drill.incidents import (
    INCIDENTS,
    FaultInjector,
    Incident,
    IncidentContext,
)
from aurora_lab.testing.drill.outcome import Limits, Outcome
from aurora_lab.testing.drill.repeats import MAX_EXTRA_INJECTIONS, needs_another_injection
from support.fakes.script import patch_imports

DRILL = (sys.executable, "-m", "aurora_lab.cli", "drill")
RECONNECTS = """
import os, time, psycopg

session, number = None, None
while True:
    try:
        session = session or psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, connect_timeout=2)
        if number is None:
            session.execute("create table if not exists orders (number int primary key, cups int)")
            (number,) = session.execute("select count(*) from orders").fetchone()
        session.execute("insert into orders values (%s, 2) on conflict do nothing", [number])
        print("confirmed orders", number)
        number += 1
    except psycopg.Error:
        session = None
    time.sleep(0.02)
"""
NEVER_RECONNECTS = """
import os, time, psycopg

session = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
session.execute("create table if not exists orders (number serial primary key, cups int)")
while True:
    session.execute("insert into orders (cups) values (2)")
    time.sleep(0.02)
"""
ONE_THREAD_DIES = f"""
import threading
threading.Thread(target=exec, args=[{NEVER_RECONNECTS.replace("orders", "jobs")!r}, {{}}]).start()
{RECONNECTS}"""
"""One thread dies when its connection breaks; the other continues."""
TWO_WORKERS_DIE = f"""
import os, threading, psycopg
with psycopg.connect(os.environ["DATABASE_URL"]) as session:
    session.execute("create table if not exists orders (number serial primary key, cups int)")
for _ in range(2):
    threading.Thread(target=exec, args=[{NEVER_RECONNECTS!r}, {{}}]).start()
{RECONNECTS.replace('values (%s, 2) on conflict do nothing", [number]', '(cups) values (2)"').replace("print(", "(")}"""
"""Three threads run the same statement, and only one reconnects."""
IGNORES_25006 = RECONNECTS.replace("orders", "jobs").replace(
    "    except psycopg",
    "    except psycopg.errors.ReadOnlySqlTransaction:\n        pass\n    except psycopg",
)
KEEPS_READER = f"""
import threading
threading.Thread(target=exec, args=[{IGNORES_25006!r}, {{}}]).start()
{RECONNECTS}"""
"""Its first thread stays alive, and silently keeps a connection on which its writes are refused."""
SHRINKING_POOL = """
import itertools, os, time, psycopg

size, pool = 3, {}
for number in itertools.count():
    try:
        if number % size not in pool:
            pool[number % size] = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, connect_timeout=2)
            pool[number % size].execute("create table if not exists orders (cups int)")
        pool[number % size].execute("insert into orders values (2)")
    except psycopg.Error:
        size, pool = 1, {}
    time.sleep(0.02)
"""
"""After an error, it does the same work over one connection."""
SLEEPS_AFTER_ERROR = RECONNECTS.replace(
    "except psycopg.Error:", "except psycopg.Error as error:\n        print('error:', error); time.sleep(60)"
)
UNLOGGED = RECONNECTS.replace("create table", "create unlogged table").replace(
    "cups int", "cups int, id serial"
)
"""A failover empties its table, and resets the sequence."""
EXITS_EARLY = (
    NEVER_RECONNECTS.replace("while True:", "for _ in range(3):")
    + "raise SystemExit('config.toml is missing')"
)
NOISY = f"""
import threading, time

def complain():
    while True:
        print("cache error: no connection", time.time())
        time.sleep(0.3)

threading.Thread(target=complain, daemon=True).start()
{RECONNECTS.replace("connect_timeout=2", "connect_timeout=2, keepalives=0")}"""

ALARM_TIMEOUT = """    import signal
    def too_long(*_):
        raise psycopg.OperationalError
    signal.signal(signal.SIGALRM, too_long)
    signal.alarm(2)
    try:"""
ONE_THREAD_HANGS = f"""
import os, threading, time, psycopg

def ask():
    try:
        session = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, keepalives=0)
        while session.execute("select 1"):
            time.sleep(0.5)
    except psycopg.Error as error:
        print("error:", error)

threading.Thread(target=ask, daemon=True).start()
{RECONNECTS.replace("connect_timeout=2", "connect_timeout=2, keepalives=0").replace("    try:", ALARM_TIMEOUT, 1)}"""
"""Its writes have a timeout, but the queries of its second thread don't."""
READING_TEMPLATE = f"""
import os, threading, time, psycopg

def serve():
    session, began = None, time.monotonic()
    while GOES_ON:
        try:
            session = session or psycopg.connect(os.environ["DATABASE_READER_URL"], autocommit=True, connect_timeout=2)
            session.execute("select count(*) from orders")
        except psycopg.errors.UndefinedTable:
            pass
        except psycopg.Error as error:
            print("showing the old page after an error:", error)
            AFTER_AN_ERROR
        time.sleep(0.05)

threading.Thread(target=serve, daemon=True).start()
{RECONNECTS}"""
"""One thread reads from the reader endpoint while the main thread writes."""


def reading_program(error_handler: str, loop_condition: str = "True") -> str:
    return READING_TEMPLATE.replace("AFTER_AN_ERROR", error_handler).replace("GOES_ON", loop_condition)


STOPS_SOON_AFTER_ERROR = "last = float('inf')\n" + reading_program("pass").replace("_READER", "").replace(
    "\nwhile True:", "\nwhile time.monotonic() < last or time.sleep(60):"
).replace("    except psycopg.Error:\n", "    except psycopg.Error:\n        last = time.monotonic() + 2\n")
"""After an error, it writes for two more seconds."""


def run_drill(folder: Path, source: str, *options: str) -> tuple[int, str, str]:
    """Run a drill on `source`, and return the exit code, stdout and stderr."""
    program = folder / "orders.py"
    program.write_text(source, encoding="utf-8")
    arguments = [
        *DRILL,
        "--seed",
        "1",
        "--strikes",
        "1",
        "--no-strict",
        *options,
        "--",
        sys.executable,
        str(program),
    ]
    result = subprocess.run(arguments, capture_output=True, text=True, timeout=280, check=False)
    return result.returncode, result.stdout, result.stderr


@pytest.mark.slow
def test_reconnecting_program_passes_failover_and_cut(tmp_path: Path) -> None:
    code, output, errors = run_drill(
        tmp_path, RECONNECTS, "--only", "failover", "--only", "cut", "--strikes=2", "--json"
    )
    assert code == 0, output + errors
    outcomes = {each["incident"]: each for each in json.loads(output)["incidents"]}
    assert outcomes.keys() == {"failover", "cut"}
    assert [(each["held"], each["strikes"], each["driver"]) for each in outcomes.values()] == [
        (2, 2, "psycopg")
    ] * 2
    assert 0 < outcomes["failover"]["away"] < 30
    assert outcomes["failover"]["gap"] < outcomes["failover"]["away"] + 5


@pytest.mark.extended
def test_program_that_exits_on_failover_fails_drill_and_junit_report(tmp_path: Path) -> None:
    junit = tmp_path / "drill.xml"
    code, output, errors = run_drill(tmp_path, NEVER_RECONNECTS, "--only", "failover", "--junit", str(junit))
    assert code == 1, output + errors
    assert "It ended with exit code 1. It printed: psycopg" in output
    (case,) = ElementTree.parse(junit).getroot().iter("testcase")
    assert case.get("name") == "failover"
    assert "exit code 1" in str(case.find("failure").get("message"))


@pytest.mark.slow
def test_program_that_exits_on_failover_passes_with_restart_option(tmp_path: Path) -> None:
    code, output, errors = run_drill(tmp_path, NEVER_RECONNECTS, "--only", "failover", "--restart")
    assert code == 0, output + errors


@pytest.mark.slow
def test_exit_before_any_incident_is_reported_as_error_not_as_finding(tmp_path: Path) -> None:
    code, output, errors = run_drill(tmp_path, EXITS_EARLY, "--only", "failover")
    assert (code, output) == (1, "")
    assert "ended with exit code 1, although no fault had been injected" in " ".join(errors.split())
    assert "config.toml is missing" in errors


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "incident", "mistakes", "advice"),
    [
        pytest.param(
            ONE_THREAD_DIES,
            "failover",
            ["stopped in part"],
            "stopped writing to jobs",
            id="one of two threads dies",
        ),
        pytest.param(
            KEEPS_READER, "old-names", ["stopped in part"], "stayed on a reader", id="keeps a reader"
        ),
        pytest.param(
            NOISY, "vanish", ["hangs"], "tcp_user_timeout", id="hangs while printing unrelated errors"
        ),
        pytest.param(
            ONE_THREAD_HANGS, "vanish", ["waits in part"], "kept 1 connection", id="one thread hangs"
        ),
        pytest.param(
            ONE_THREAD_HANGS.replace('print("error:", error)', "pass"),
            "vanish",
            [],
            "Was anything",
            id="one thread hangs and prints no error",
        ),
        pytest.param(
            TWO_WORKERS_DIE,
            "failover",
            [],
            "only 1 of its connections wrote afterwards",
            id="two of three workers die",
        ),
        pytest.param(UNLOGGED.replace("confirmed", "sold"), "failover", [], "", id="unlogged"),
        pytest.param(
            STOPS_SOON_AFTER_ERROR,
            "failover",
            ["hangs"],
            "It wrote nothing",
            id="stops writing soon after an error",
        ),
        pytest.param(SLEEPS_AFTER_ERROR, "failover", ["hangs"], "Does it pause", id="sleeps after an error"),
        pytest.param(
            RECONNECTS.replace("sleep(0.02)", "sleep(7)"), "reader", [], "", id="writes every seven seconds"
        ),
        pytest.param(
            reading_program("pass"),
            "reader",
            ["stopped reading"],
            "stopped reading from orders",
            id="reading thread never reconnects",
        ),
        pytest.param(reading_program("session = None"), "reader", [], "", id="reading thread reconnects"),
        pytest.param(
            reading_program("session = None", "time.monotonic() < began + 5"),
            "reader",
            [],
            "",
            id="reads only for the first five seconds",
        ),
    ],
)
def test_drill_reports_expected_mistakes_and_advice_for_each_program(
    tmp_path: Path, source: str, incident: str, mistakes: list[str], advice: str
) -> None:
    code, output, errors = run_drill(tmp_path, source, "--only", incident, "--json")
    assert code == bool(mistakes), output + errors
    (outcome,) = json.loads(output)["incidents"]
    assert outcome["mistakes"] == mistakes
    assert advice in " ".join([outcome["sentence"], *outcome["examples"]])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "mistakes"),
    [
        pytest.param(TWO_WORKERS_DIE, ["lost workers"], id="two of three workers die"),
        pytest.param(SHRINKING_POOL, [], id="shrinking pool"),
    ],
)
def test_dead_workers_are_a_mistake_but_shrinking_pool_is_not(
    tmp_path: Path, source: str, mistakes: list[str]
) -> None:
    _, output, errors = run_drill(tmp_path, source, "--only", "failover", "--strikes=2", "--json")
    (outcome,) = json.loads(output)["incidents"]
    assert (outcome["mistakes"], outcome["sessions_after"]) == (mistakes, 1), errors


@pytest.mark.slow
def test_failed_or_interrupted_injection_keeps_results_of_other_incidents(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def failing_injector(error: BaseException) -> FaultInjector:
        def inject(_context: IncidentContext) -> Iterator[None]:
            raise error

        return inject

    cut = next(each for each in INCIDENTS if each.name == "cut")
    timing_out = Incident("upgrade", "…", failing_injector(TimeoutError("no progress")))
    interrupted = Incident("lag", "…", failing_injector(KeyboardInterrupt()))
    monkeypatch.setattr(command, "INCIDENTS", (timing_out, cut, interrupted))
    monkeypatch.setattr(random.Random, "sample", lambda _self, items, _count: items)
    junit = tmp_path / "drill.xml"
    options = [
        "--json",
        "--strikes=1",
        "--no-strict",
        f"--junit={junit}",
        "--",
        sys.executable,
        "-c",
        RECONNECTS,
    ]
    result = CliRunner().invoke(command.drill_command, options)
    assert result.exit_code != 0
    json_report = json.loads(result.stdout)
    assert [(each["incident"], each["passed"]) for each in json_report["incidents"]] == [
        ("upgrade", False),
        ("cut", True),
        ("lag", False),
    ]
    assert "not your program (no progress)" in json_report["incidents"][0]["sentence"]
    assert [case.get("name") for case in ElementTree.parse(junit).findall("testcase[error]")] == [
        "upgrade",
        "lag",
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "message"),
    [
        (
            "print('no database today')",
            "ended with exit code 0 before it had written anything. It printed:\nno data",
        ),
        (
            "import sys; sys.exit('no such table')",
            "exit code 1 before it had written anything. It printed:\nno such",
        ),
    ],
)
def test_program_that_exits_before_writing_fails_with_its_output(
    tmp_path: Path, source: str, message: str
) -> None:
    code, _, errors = run_drill(tmp_path, source)
    assert code == 1
    assert message in errors


@pytest.mark.parametrize(
    ("session_counts", "requested", "expected"),
    [
        pytest.param([3] * 9, 2, 2, id="all sessions reconnect"),
        pytest.param([3, 2, 3, 3, 3], 2, 2, id="session count dips and recovers"),
        pytest.param([3, 2, 2, 2, 2, 2], 2, 3, id="one session is lost"),
        pytest.param([5, 4, 4, 3, 2, 2, 2, 2], 2, 6, id="sessions are lost one by one"),
        pytest.param([3, 2, 1], 1, 1, id="only one injection is requested"),
        pytest.param(range(99, 0, -1), 2, 2 + MAX_EXTRA_INJECTIONS, id="extra injections are capped"),
    ],
)
def test_injections_repeat_while_number_of_writing_sessions_drops(
    session_counts: list[int], requested: int, expected: int
) -> None:
    outcomes: list[Outcome] = []
    while needs_another_injection(outcomes, requested):
        before, after = session_counts[len(outcomes)], session_counts[len(outcomes) + 1]
        outcomes.append(
            Outcome("failover", "…", downtime=1.0, gap=1.2, sessions_before=before, sessions_after=after)
        )
        record_mistakes(outcomes[-1], Limits())
    assert len(outcomes) == expected


@pytest.mark.slow
def test_each_result_reaches_a_pipe_before_the_next_incident_ends() -> None:
    arguments = [*DRILL, "--only=cut", "--only=reader", "--strikes=1", "--", sys.executable, "-c", RECONNECTS]
    with subprocess.Popen(arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        lines = [line for line in process.stdout if " of 2" in line]
    assert [line.startswith("fault") for line in lines] == [True, False, True, False]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--downtime=30", "--only=cut"], "only applies to these incidents: failover, crash"),
        (["--downtime=0"], "not in the range"),
        (["--downtime=601"], "not in the range"),
        (["--downtime=nan"], "must be a number"),
    ],
)
def test_downtime_that_would_have_no_effect_is_refused(options: list[str], message: str) -> None:
    result = CliRunner().invoke(command.drill_command, [*options, "--", "true"])
    assert (result.exit_code, message in result.output) == (2, True)


def test_earlier_junit_report_does_not_outlast_a_drill_that_never_begins(tmp_path: Path) -> None:
    junit = tmp_path / "drill.xml"
    junit.write_text("<testsuite><testcase name='passed'/></testsuite>", encoding="utf-8")
    CliRunner().invoke(command.drill_command, ["--only=cut", f"--junit={junit}", "--", "no-such-program"])
    assert [case.get("name") for case in ElementTree.parse(junit).findall("testcase[error]")] == ["cut"]


def test_report_ends_with_the_verdict_and_a_command_that_repeats_the_drill(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    names = (
        "temporary_cluster",
        "build_program_environment",
        "resolvable_endpoints",
        "ProgramUnderTest",
        "limit_resources",
    )
    patch_imports(monkeypatch, command, **dict.fromkeys(names, MagicMock()))
    drill = Mock(run=lambda _incidents, on_outcome: on_outcome(Outcome("cut", "…", confirmed=1)))
    patch_imports(monkeypatch, command, Drill=Mock(return_value=drill))
    options = ["--only=cut", "--gap=2.5", "--restart", "--", "echo", "a b"]
    output = CliRunner().invoke(command.drill_command, options).stdout
    assert "\n\n✓ The program passed the drill." in output
    again = shlex.split(output.splitlines()[-1].partition(": drill ")[2])
    assert again[2:] == ["--only", "cut", "--gap", "2.5", "--restart", "--", "echo", "a b"]
    assert CliRunner().invoke(command.drill_command, again).stdout == output
    longer = " ".join(output.split()).partition("To try that, add ")[2].partition(". ")[0].split()
    assert CliRunner().invoke(command.drill_command, [*longer, *again]).exit_code == 0


@pytest.mark.extended
def test_list_option_prints_all_incident_names() -> None:
    output = subprocess.run([*DRILL, "--list"], capture_output=True, text=True, timeout=60, check=True).stdout
    assert [line.split()[0] for line in output.splitlines()] == [incident.name for incident in INCIDENTS]
