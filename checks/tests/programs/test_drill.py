"""`aurora-lab drill` on small programs: what it sees, and what it says."""

from __future__ import annotations

import json
import random
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from aurora_lab.cli import drill as command
from aurora_lab.testing.drill import report
from aurora_lab.testing.drill.findings import MISTAKES, Limits, Outcome, last_new_error, record_mistakes
from aurora_lab.testing.drill.incidents import INCIDENTS, FaultInjector, Incident, IncidentContext
from aurora_lab.testing.drill.output import find_exit_message
from aurora_lab.testing.drill.reads import tables_in_select
from aurora_lab.testing.drill.run import MAX_EXTRA_INJECTIONS, needs_another_injection
from support import marks

DRILL = (sys.executable, "-m", "aurora_lab.cli", "drill")
STUBBORN = """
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
TRUSTING = """
import os, time, psycopg

session = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
session.execute("create table if not exists orders (number serial primary key, cups int)")
while True:
    session.execute("insert into orders (cups) values (2)")
    time.sleep(0.02)
"""
HALF = f"""
import threading
threading.Thread(target=exec, args=[{TRUSTING.replace("orders", "jobs")!r}, {{}}]).start()
{STUBBORN}"""
"""Its first thread ends with its connection; the other one goes on."""
WORKERS = f"""
import threading, time
for _ in range(2):
    threading.Thread(target=exec, args=[{TRUSTING!r}, {{}}]).start()
    time.sleep(0.3)
{STUBBORN.replace("values (%s, 2)", "values (-%s, 2)").replace('print("confirmed orders", number)', "pass")}"""
"""Of three that write to one table, only one connects again."""
IGNORES_25006 = STUBBORN.replace("orders", "jobs").replace(
    "    except psycopg",
    "    except psycopg.errors.ReadOnlySqlTransaction:\n        pass\n    except psycopg",
)
KEEPS_READER = f"""
import threading
threading.Thread(target=exec, args=[{IGNORES_25006!r}, {{}}]).start()
{STUBBORN}"""
"""Its first thread stays alive, and silently keeps a connection on which its writes are refused."""
SHRINKING = """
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
PAUSING = STUBBORN.replace(
    "except psycopg.Error:", "except psycopg.Error as error:\n        print('error:', error); time.sleep(60)"
)
UNLOGGED = STUBBORN.replace("create table", "create unlogged table").replace(
    "cups int", "cups int, id serial"
)
"""A failover empties its table, and resets the sequence."""
BY_ITSELF = (
    TRUSTING.replace("while True:", "for _ in range(3):") + "raise SystemExit('config.toml is missing')"
)
NOISY = f"""
import threading, time

def complain():
    while True:
        print("cache error: no connection", time.time())
        time.sleep(0.3)

threading.Thread(target=complain, daemon=True).start()
{STUBBORN.replace("connect_timeout=2", "connect_timeout=2, keepalives=0")}"""

ALARM = """    import signal
    def too_long(*_):
        raise psycopg.OperationalError
    signal.signal(signal.SIGALRM, too_long)
    signal.alarm(2)
    try:"""
ONE_WAITS = f"""
import os, threading, time, psycopg

def ask():
    try:
        session = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, keepalives=0)
        while session.execute("select 1"):
            time.sleep(0.5)
    except psycopg.Error as error:
        print("error:", error)

threading.Thread(target=ask, daemon=True).start()
{STUBBORN.replace("connect_timeout=2", "connect_timeout=2, keepalives=0").replace("    try:", ALARM, 1)}"""
"""It limits how long it waits for a write, but not for another answer."""
PAGES = f"""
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
{STUBBORN}"""
"""It reads from a reader while it writes."""


def pages(after_an_error: str, goes_on: str = "True") -> str:
    return PAGES.replace("AFTER_AN_ERROR", after_an_error).replace("GOES_ON", goes_on)


FINISHING = "last = float('inf')\n" + pages("pass").replace("_READER", "").replace(
    "\nwhile True:", "\nwhile time.monotonic() < last or time.sleep(60):"
).replace("    except psycopg.Error:\n", "    except psycopg.Error:\n        last = time.monotonic() + 2\n")
"""After an error, it writes for two more seconds."""


def drill(folder: Path, source: str, *options: str) -> tuple[int, str, str]:
    """The exit code of a drill, and what it printed."""
    program = folder / "orders.py"
    program.write_text(source, encoding="utf-8")
    words = [*DRILL, "--seed", "1", "--strikes", "1", *options, "--", sys.executable, str(program)]
    done = subprocess.run(words, capture_output=True, text=True, timeout=280, check=False)
    return done.returncode, done.stdout, done.stderr


@marks.slow("aurora_lab/testing/drill/")
def test_a_program_that_connects_again_passes(tmp_path: Path) -> None:
    code, said, errors = drill(
        tmp_path, STUBBORN, "--only", "failover", "--only", "cut", "--strikes=2", "--json"
    )
    assert code == 0, said + errors
    found = {each["incident"]: each for each in json.loads(said)["incidents"]}
    assert found.keys() == {"failover", "cut"}
    assert [(each["held"], each["strikes"], each["driver"]) for each in found.values()] == [
        (2, 2, "psycopg")
    ] * 2
    assert 0 < found["failover"]["away"] < 30
    assert found["failover"]["gap"] < found["failover"]["away"] + 5


def test_a_program_that_trusts_its_connection_ends(tmp_path: Path) -> None:
    junit = tmp_path / "drill.xml"
    code, said, errors = drill(tmp_path, TRUSTING, "--only", "failover", "--junit", str(junit))
    assert code == 1, said + errors
    assert "It ended with exit code 1. It said: psycopg" in said
    (case,) = ElementTree.parse(junit).getroot().iter("testcase")
    assert case.get("name") == "failover"
    assert "exit code 1" in str(case.find("failure").get("message"))


@marks.drill
def test_a_program_may_end_where_something_starts_it_again(tmp_path: Path) -> None:
    code, said, errors = drill(tmp_path, TRUSTING, "--only", "failover", "--restart")
    assert code == 0, said + errors


@marks.drill
def test_a_program_that_ends_by_itself_is_not_blamed_for_an_incident(tmp_path: Path) -> None:
    code, said, errors = drill(tmp_path, BY_ITSELF, "--only", "failover")
    assert (code, said) == (1, "")
    assert "ended with exit code 1, though nothing had happened" in " ".join(errors.split())
    assert "config.toml is missing" in errors


@pytest.mark.ci("more programs in the drill", unless="aurora_lab/testing/drill/")
@pytest.mark.parametrize(
    ("source", "incident", "mistakes", "advice"),
    [
        pytest.param(HALF, "failover", ["stopped in part"], "nothing more to jobs", id="half"),
        pytest.param(
            KEEPS_READER, "old-names", ["stopped in part"], "stayed with a reader", id="keeps a reader"
        ),
        pytest.param(NOISY, "vanish", ["hangs"], "tcp_user_timeout", id="noisy"),
        pytest.param(ONE_WAITS, "vanish", ["waits in part"], "kept 1 connection", id="one waits"),
        pytest.param(
            ONE_WAITS.replace('print("error:", error)', "pass"), "vanish", [], "Was anything", id="silently"
        ),
        pytest.param(WORKERS, "failover", [], "only 1 of its connections wrote afterwards", id="workers"),
        pytest.param(UNLOGGED.replace("confirmed", "sold"), "failover", [], "", id="unlogged"),
        pytest.param(FINISHING, "failover", ["hangs"], "It wrote nothing", id="finishing"),
        pytest.param(PAUSING, "failover", ["hangs"], "Does it pause", id="pausing"),
        pytest.param(STUBBORN.replace("sleep(0.02)", "sleep(7)"), "reader", [], "", id="slow"),
        pytest.param(
            pages("pass"), "reader", ["stopped reading"], "read nothing more from orders", id="old pages"
        ),
        pytest.param(pages("session = None"), "reader", [], "", id="new pages"),
        pytest.param(pages("session = None", "time.monotonic() < began + 5"), "reader", [], "", id="a cache"),
    ],
)
def test_the_verdict_is_true(
    tmp_path: Path, source: str, incident: str, mistakes: list[str], advice: str
) -> None:
    code, said, errors = drill(tmp_path, source, "--only", incident, "--json")
    assert code == bool(mistakes), said + errors
    (found,) = json.loads(said)["incidents"]
    assert found["mistakes"] == mistakes
    assert advice in " ".join([found["sentence"], *found["examples"]])


@pytest.mark.ci("more programs in the drill", unless="aurora_lab/testing/drill/")
@pytest.mark.parametrize(
    ("source", "mistakes"),
    [pytest.param(WORKERS, ["lost workers"], id="workers"), pytest.param(SHRINKING, [], id="a pool")],
)
def test_workers_that_ended_are_told_from_a_pool_that_needs_fewer(
    tmp_path: Path, source: str, mistakes: list[str]
) -> None:
    _, said, errors = drill(tmp_path, source, "--only", "failover", "--strikes=2", "--json")
    (found,) = json.loads(said)["incidents"]
    assert (found["mistakes"], found["sessions_after"]) == (mistakes, 1), errors


@pytest.mark.ci("more programs in the drill", unless="aurora_lab/testing/drill/")
def test_an_incident_that_goes_wrong_costs_no_other_result(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def strike(error: BaseException) -> FaultInjector:
        def fails(_scene: IncidentContext) -> Iterator[None]:
            raise error

        return fails

    cut = next(each for each in INCIDENTS if each.name == "cut")
    wrong = Incident("upgrade", "…", strike(TimeoutError("nothing has moved")))
    ended = Incident("lag", "…", strike(KeyboardInterrupt()))
    monkeypatch.setattr(command, "INCIDENTS", (wrong, cut, ended))
    monkeypatch.setattr(random.Random, "sample", lambda _self, items, _count: items)
    junit = tmp_path / "drill.xml"
    options = ["--json", "--strikes=1", f"--junit={junit}", "--", sys.executable, "-c", STUBBORN]
    done = CliRunner().invoke(command.drill_command, options)
    assert done.exit_code != 0
    found = json.loads(done.stdout)
    assert [(each["incident"], each["passed"]) for each in found["incidents"]] == [
        ("upgrade", False),
        ("cut", True),
        ("lag", False),
    ]
    assert "not your program (nothing has moved)" in found["incidents"][0]["sentence"]
    assert [len(case) for case in ElementTree.parse(junit).getroot()] == [1, 0, 1]


@marks.drill
@pytest.mark.parametrize(
    ("source", "why"),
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
def test_a_program_that_never_writes_is_no_use(tmp_path: Path, source: str, why: str) -> None:
    code, _, errors = drill(tmp_path, source)
    assert code == 1
    assert why in errors


@pytest.mark.parametrize(
    ("writing", "wanted", "strikes"),
    [
        pytest.param([3] * 9, 2, 2, id="all come back"),
        pytest.param([3, 2, 3, 3, 3], 2, 2, id="a pool that needs fewer for a moment"),
        pytest.param([3, 2, 2, 2, 2, 2], 2, 3, id="one is gone"),
        pytest.param([5, 4, 4, 3, 2, 2, 2, 2], 2, 6, id="one after the other"),
        pytest.param([3, 2, 1], 1, 1, id="only one is asked for"),
        pytest.param(range(99, 0, -1), 2, 2 + MAX_EXTRA_INJECTIONS, id="very many workers"),
    ],
)
def test_strikes_go_on_while_workers_end(writing: list[int], wanted: int, strikes: int) -> None:
    done: list[Outcome] = []
    while needs_another_injection(done, wanted):
        done.append(outcome(sessions_before=writing[len(done)], sessions_after=writing[len(done) + 1]))
    assert len(done) == strikes


def outcome(**seen: object) -> Outcome:
    found = Outcome("failover", "the writer failed over", away=1.0, gap=1.2, **seen)
    record_mistakes(found, Limits())
    return found


@pytest.mark.parametrize(
    ("seen", "mistakes"),
    [
        ({}, []),
        ({"refused_writes": 3}, []),  # it noticed, and was back in time
        ({"refused_writes": 3, "wrote_again": False}, ["writes to a reader"]),
        ({"refused_logins": 3, "wrote_again": False}, ["old password"]),
        ({"wrote_again": False}, ["hangs"]),
        ({"exit_code": 0, "wrote_again": False}, ["ended"]),
        ({"silent": ["orders"]}, ["stopped in part"]),
        ({"unread": ["orders"]}, ["stopped reading"]),
        ({"work_left": 0.5}, ["lost workers"]),
        ({"alike": True}, []),
        ({"waiting": 1}, []),
        ({"woke": True}, []),
        ({"waiting": 1, "woke": True}, ["waits in part"]),
        ({"lost": ["orders 7"]}, ["confirms too early"]),
        ({"twice": 1, "lost": ["orders 7"]}, ["confirms too early", "stores twice"]),
    ],
)
def test_each_mistake_has_its_name(seen: dict[str, object], mistakes: list[str]) -> None:
    found = outcome(**seen)
    assert found.mistakes == mistakes
    assert len(found.summary) > 20


@pytest.mark.parametrize(
    ("statement", "tables"),
    [
        (
            'SELECT "shop_order"."id" FROM "shop_order" INNER JOIN public."Users" ON $1',
            {"shop_order", "users"},
        ),
        ("SELECT COUNT ( * ) FROM `app` . `orders`", {"orders"}),
        ("/* page */ (select 1 from orders) union (select 2 from(items))", {"orders", "items"}),
        ("DELETE FROM orders", set()),
        ("SELECT $1", set()),
    ],
)
def test_which_tables_a_statement_reads(statement: str, tables: set[str]) -> None:
    assert tables_in_select(statement) == tables


def test_what_a_program_said_last_is_its_last_error() -> None:
    node = [
        "started",
        "Error: Connection terminated",
        "    at Socket.onerror (net.js)",
        "",
        "Node.js v20.20.2",
    ]
    assert find_exit_message(node) == "Error: Connection terminated"
    assert find_exit_message(["bye", " "]) == "bye"
    assert find_exit_message([]) == ""
    assert find_exit_message(["DBD::Pg::db do failed: closed", " at worker.pm line 28."]).startswith("DBD")
    assert find_exit_message(["no more input", " at worker.pm line 28."]) == "no more input"


@pytest.mark.parametrize(
    "line", ["Error: read ECONNRESET", "Error: write EPIPE", "Error: read ETIMEDOUT", "error: unexpected EOF"]
)
def test_an_error_of_a_connection_is_known_by_its_code(line: str) -> None:
    assert last_new_error([line, "error: no such user"], []) == line


def test_every_mistake_can_be_said() -> None:
    worst = outcome(
        exit_code=1, lost=["orders 7"], twice=2, refused_writes=1, refused_logins=1, last_line="Oh!"
    )
    for mistake in MISTAKES.values():
        seen, advice = mistake.describe(worst).split("\n")
        assert min(len(seen), len(advice)) > 20
        assert "exercise" not in advice  # a team has none


def test_a_report_for_ci_holds_whatever_a_program_prints() -> None:
    found = outcome(exit_code=1, last_line="\x1b[31m<Error> & \x00 more\x1b[0m")
    (failure,) = ElementTree.fromstring(report.build_junit_report([found], 1)).iter("failure")
    assert "[31m<Error> &  more" in str(failure.get("message"))


def test_the_picture_shows_when_nothing_was_stored() -> None:
    assert report.format_sparkline([4, 8, 0, 0, 1]) == "▄█··▁"
    assert report.format_sparkline([0]) == "·"


def test_the_list_names_all_incidents() -> None:
    said = subprocess.run([*DRILL, "--list"], capture_output=True, text=True, timeout=60, check=True).stdout
    assert [line.split()[0] for line in said.splitlines()] == [incident.name for incident in INCIDENTS]
