"""What lessons do between two experiments, as methods of `lab`: each says what it waits for, and none waits forever."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from typing import Any

import matplotlib.pyplot as plt
import psycopg
import pytest

from aurora_lab.course import waiting
from aurora_lab.course.lab import Lab
from aurora_lab.course.scenarios import helpers
from aurora_lab.course.waiting import StillWaitingError
from support import marks
from support.live.region import LocalRegion, eventually, start_local_region

TABLE = "CREATE TABLE IF NOT EXISTS orders (id integer PRIMARY KEY)"
COUNT = "SELECT count(*) FROM orders WHERE id BETWEEN %s AND %s"


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    with start_local_region() as found:
        yield found


@pytest.fixture(scope="module")
def shop(region: LocalRegion) -> str:
    return region.create_cluster(1, prefix="shop")


@pytest.fixture
def lab(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """The lab of a kernel that this region's surroundings are set in."""
    for name, value in region.environment().items():
        monkeypatch.setitem(os.environ, name, value)
    monkeypatch.setitem(os.environ, "PGUSER", "teacher")
    monkeypatch.setitem(os.environ, "PGDATABASE", "postgres")
    return Lab(region.home, dict, None)  # type: ignore[arg-type]


@pytest.fixture
def host(region: LocalRegion, shop: str, lab: Lab) -> str:
    """The shop's writer endpoint, with a table of orders."""
    found: str = region.describe_cluster(shop)["Endpoint"]
    lab.ask(found, TABLE)
    return found


@marks.experiments
def test_the_register_sells_on_through_a_crash(
    lab: Lab, host: str, shop: str, capsys: pytest.CaptureFixture[str]
) -> None:
    longest = lab.take_orders(host, 1, 40, fault=f"instance {shop}-1")
    assert longest is not None
    assert lab.ask(host, COUNT, 1, 40) == [(40,)]
    told = capsys.readouterr().out
    assert f"{shop}-1" in told
    assert f"{shop}: orders 1 to 40 are confirmed." in told


def test_the_register_tells_why_a_call_was_refused(
    lab: Lab, host: str, region: LocalRegion, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.take_orders(host, 41, 60, lambda: region.rds.failover_db_cluster(DBClusterIdentifier="nobody"))
    assert "DBClusterNotFoundFault" in capsys.readouterr().out
    assert lab.take_orders(host, 61, 62, {"not": "a function"}) is None
    assert "must be a function" in capsys.readouterr().out


@marks.experiments
def test_the_last_orders_wait_for_a_slow_command(lab: Lab, host: str) -> None:
    seen = []

    def slow() -> None:
        eventually(lambda: lab.ask(host, COUNT, 101, 109) >= [(6,)], "the register sells on meanwhile")
        lab.ask(host, "SELECT pg_sleep(1)")  # longer than the other orders would take
        seen.extend(lab.ask(host, COUNT, 101, 109))

    lab.take_orders(host, 101, 109, slow)
    assert seen == [(6,)]
    assert lab.ask(host, COUNT, 101, 109) == [(9,)]


@pytest.mark.parametrize(
    ("fault", "why"), [("shop-1", "what kind of thing"), ("instance $who", "There is no instance $who.")]
)
def test_no_order_is_taken_where_the_fault_names_nothing(
    lab: Lab, host: str, capsys: pytest.CaptureFixture[str], fault: str, why: str
) -> None:
    assert lab.take_orders(host, 71, 80, fault=fault) is None
    assert why in capsys.readouterr().out
    assert lab.ask(host, COUNT, 71, 80) == [(0,)]


def test_the_register_gives_up(lab: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    assert lab.take_orders("nobody.example", 1, 2, patience=0.2) is None
    assert "Nobody took order 1 for " in capsys.readouterr().out


@marks.experiments
def test_a_statement_waits_in_the_background_until_the_storage_is_mended(
    lab: Lab, host: str, shop: str, capsys: pytest.CaptureFixture[str]
) -> None:
    for node in ("a1", "b1", "c1"):
        lab.fault("storage-node", node, cluster=shop)
    sent = lab.later(host, "INSERT INTO orders VALUES (%s)", 1000)
    sent.look(0.3)
    assert "INSERT INTO orders VALUES (1000): still waiting" in capsys.readouterr().out
    lab.mend(host)
    sent.look(30)
    assert "confirmed after" in capsys.readouterr().out
    refused = lab.later(host, "INSERT INTO orders VALUES (%s)", 1000)
    refused.look(30)
    assert "failed: duplicate key" in capsys.readouterr().out


def test_a_statement_is_at_the_server_before_the_next_line(
    lab: Lab, host: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    connect = psycopg.connect

    def late(**how: Any) -> Any:
        time.sleep(2 * helpers.STATEMENT_HEAD_START_SECONDS)  # as on a busy machine
        return connect(**how)

    with connect(host=host, autocommit=True) as session:
        session.execute("SELECT pg_advisory_lock(4)")
        monkeypatch.setattr(psycopg, "connect", late)
        sent = lab.later(host, "SELECT pg_advisory_lock(4)")
        ((returned,),) = session.execute("SELECT clock_timestamp()")
        waits = "SELECT backend_start FROM pg_stat_activity WHERE wait_event = 'advisory'"
        eventually(lambda: session.execute(waits).fetchall(), "the statement waits")
        assert session.execute(waits).fetchall() < [(returned,)]
    sent.join()


@marks.experiments
def test_a_slow_node_hangs_again_and_again(lab: Lab, region: LocalRegion, shop: str) -> None:
    def hung() -> int:
        told = region.rds.describe_events(SourceType="db-cluster", SourceIdentifier=shop)["Events"]
        return sum("Storage node b1 has been paused" in event["Message"] for event in told)

    with lab.slow("b1", shop):
        eventually(lambda: hung() >= 2, "the node has hung twice")
    known = hung()
    lab.mend(region.describe_cluster(shop)["Endpoint"])
    assert hung() == known


def test_a_node_that_cannot_be_slowed_says_why(
    lab: Lab, shop: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with lab.slow("b7", shop):
        assert "There is no storage node 'b7'" in capsys.readouterr().out


@pytest.fixture
def az_out(lab: Lab) -> Iterator[None]:
    lab.fault("az", "us-west-2c")
    yield
    lab.mend()


def test_waiting_blames_no_az_while_none_is_out(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    stuck = {"DBInstanceStatus": "modifying", "AvailabilityZone": "us-west-2c"}
    monkeypatch.setattr(helpers, "_describe_instance", lambda _rds, _name: stuck)
    monkeypatch.setattr(helpers, "CHANGE_SECONDS", 0.5)
    with pytest.raises(StillWaitingError) as raised:
        lab.wait_for("copy")
    assert str(raised.value) == "copy is still modifying. To wait longer, call `lab.wait_for` with its name."


@pytest.mark.usefixtures("az_out")
def test_waiting_says_for_what_and_ends_in_a_sentence(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    stuck = {"DBInstanceStatus": "modifying", "AvailabilityZone": "us-west-2c"}
    monkeypatch.setattr(helpers, "_describe_instance", lambda _rds, _name: stuck)
    monkeypatch.setattr(waiting, "REPORT_AFTER_SECONDS", 0.1)
    monkeypatch.setattr(helpers, "CHANGE_SECONDS", 0.5)
    with pytest.raises(StillWaitingError, match="copy is still modifying") as raised:
        lab.wait_for("copy")
    assert 'lab.fault("az", "us-west-2c", "undo")' in str(raised.value)
    assert capsys.readouterr().out.count("Waiting: copy is still modifying.") == 1
    assert len(raised.value._render_traceback_()) == 1


@marks.experiments
@pytest.mark.usefixtures("az_out")
def test_a_new_instance_that_is_late_is_told_what_may_hold_it_up(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    stuck = {"DBInstanceStatus": "creating", "AvailabilityZone": "us-west-2b"}
    monkeypatch.setattr(helpers, "_describe_instance", lambda _rds, _name: stuck)
    monkeypatch.setattr(helpers, "HINT_AFTER_SECONDS", 0.1)
    monkeypatch.setattr(waiting, "REPORT_AFTER_SECONDS", 0.0)
    monkeypatch.setattr(helpers, "CREATE_SECONDS", 0.5)
    with pytest.raises(StillWaitingError):
        lab.wait_for("new")
    assert capsys.readouterr().out.count('lab.fault("az", "us-west-2c", "undo")') == 1


@marks.experiments
def test_an_instance_is_waited_for_and_removed(lab: Lab, region: LocalRegion) -> None:
    asked: dict[str, Any] = {"DBInstanceClass": "db.r6g.large", "AllocatedStorage": 20}
    region.rds.create_db_instance(
        DBInstanceIdentifier="single",
        Engine="postgres",
        MasterUsername="teacher",
        MasterUserPassword="correct-horse-9",
        **asked,
    )
    lab.wait_for("single")
    lab.remove("single")
    names = [item["DBInstanceIdentifier"] for item in region.rds.describe_db_instances()["DBInstances"]]
    assert "single" not in names


@marks.experiments
def test_a_cluster_fails_over_to_the_instance_named(region: LocalRegion, lab: Lab, shop: str) -> None:
    cluster = lab.cluster(shop)
    cluster.add(f"{shop}-2")
    cluster.fail_over(f"{shop}-2")
    assert region.writer_id(shop) == f"{shop}-2"
    cluster.fail_over(f"{shop}-2")
    assert region.writer_id(shop) == f"{shop}-2"


@marks.experiments
def test_the_load_is_drawn_and_its_statements_are_named(
    lab: Lab,
    host: str,
    region: LocalRegion,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    drawn: list[list[str]] = []
    begins: list[float] = []

    def show() -> None:
        (axes,) = plt.gcf().axes
        drawn.append(axes.get_legend_handles_labels()[1])
        begins.append(axes.get_xlim()[0])
        plt.close()

    monkeypatch.setattr(plt, "show", show)
    instance = region.writer_id(host.split(".", maxsplit=1)[0])  # Another test may have failed over.
    lab.load(instance)
    assert "EnablePerformanceInsights=True" in capsys.readouterr().out
    lab.load("nobody")
    assert "There is no instance nobody." in capsys.readouterr().out
    region.rds.modify_db_instance(DBInstanceIdentifier=instance, EnablePerformanceInsights=True)

    def named() -> bool:
        lab.ask(host, "select count(*), pg_sleep(1.5) from orders where id > %s", 7)
        lab.load(instance)
        return "select count(*), pg_sleep(?) from orders where id > $1" in capsys.readouterr().out

    eventually(named, "the statement is there")
    assert "Timeout: PgSleep" in drawn[-1]
    lab.load(instance, minutes=60)
    assert -60 < begins[-1] < 1, "it begins with the first load, and not an hour ago"
