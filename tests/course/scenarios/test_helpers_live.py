"""Tests the methods of `lab` that lessons call between experiments, against a real region."""

import os
import time
from collections.abc import Iterator
from typing import Any

import matplotlib.pyplot as plt
import psycopg
import pytest

from aurora_lab.course.lab import Lab
from aurora_lab.course.scenarios import helpers, waiting
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.live.region import LocalRegion, eventually, start_local_region

pytestmark = pytest.mark.extended

CREATE_ORDERS = "CREATE TABLE IF NOT EXISTS orders (id integer PRIMARY KEY)"
COUNT_ORDERS = "SELECT count(*) FROM orders WHERE id BETWEEN %s AND %s"


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    with start_local_region() as local_region:
        yield local_region


@pytest.fixture(scope="module")
def shop(region: LocalRegion) -> str:
    return region.create_cluster(1, prefix="shop")


@pytest.fixture
def lab(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """A `Lab` in an environment that points to this region."""
    for name, value in region.environment().items():
        monkeypatch.setitem(os.environ, name, value)
    monkeypatch.setitem(os.environ, "PGUSER", "teacher")
    monkeypatch.setitem(os.environ, "PGDATABASE", "postgres")
    return Lab(region.home, dict, None)  # type: ignore[arg-type]


@pytest.fixture
def host(region: LocalRegion, shop: str, lab: Lab) -> str:
    """The shop's writer endpoint, with a table of orders."""
    endpoint: str = region.describe_cluster(shop)["Endpoint"]
    lab.query(endpoint, CREATE_ORDERS)
    return endpoint


@pytest.mark.slow
def test_take_orders_confirms_all_orders_through_writer_crash(
    lab: Lab, host: str, shop: str, capsys: pytest.CaptureFixture[str]
) -> None:
    longest = lab.take_orders(host, 1, 40, fault=f"instance {shop}-1")
    assert longest is not None
    assert lab.query(host, COUNT_ORDERS, 1, 40) == [(40,)]
    output = capsys.readouterr().out
    assert f"{shop}-1" in output
    assert f"{shop}: orders 1 to 40 are confirmed." in output


def test_take_orders_prints_why_its_action_failed(
    lab: Lab, host: str, region: LocalRegion, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.take_orders(host, 41, 60, lambda: region.rds.failover_db_cluster(DBClusterIdentifier="nobody"))
    assert "DBClusterNotFoundFault" in capsys.readouterr().out
    assert lab.take_orders(host, 61, 62, {"not": "a function"}) is None
    assert "must be a function" in capsys.readouterr().out


@pytest.mark.slow
def test_take_orders_holds_back_last_orders_until_slow_action_ends(lab: Lab, host: str) -> None:
    counts = []

    def slow() -> None:
        eventually(
            lambda: lab.query(host, COUNT_ORDERS, 101, 109) >= [(6,)], "orders continue during the action"
        )
        lab.query(host, "SELECT pg_sleep(1)")  # longer than the other orders would take
        counts.extend(lab.query(host, COUNT_ORDERS, 101, 109))

    lab.take_orders(host, 101, 109, slow)
    assert counts == [(6,)]
    assert lab.query(host, COUNT_ORDERS, 101, 109) == [(9,)]


@pytest.mark.parametrize(
    ("fault", "message"),
    [("shop-1", "both a kind and a name"), ("instance $who", "There is no instance $who.")],
)
def test_take_orders_with_invalid_fault_prints_error_and_writes_nothing(
    lab: Lab, host: str, capsys: pytest.CaptureFixture[str], fault: str, message: str
) -> None:
    assert lab.take_orders(host, 71, 80, fault=fault) is None
    assert message in capsys.readouterr().out
    assert lab.query(host, COUNT_ORDERS, 71, 80) == [(0,)]


def test_take_orders_gives_up_on_unreachable_host(lab: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    assert lab.take_orders("nobody.example", 1, 2, patience=0.2) is None
    assert "Order 1 still wasn't confirmed after " in capsys.readouterr().out


@pytest.mark.slow
def test_background_statement_waits_until_write_quorum_is_restored(
    lab: Lab, host: str, shop: str, capsys: pytest.CaptureFixture[str]
) -> None:
    for node in ("a1", "b1", "c1"):
        lab.fault("storage-node", node, cluster=shop)
    statement = lab.run_in_background(host, "INSERT INTO orders VALUES (%s)", 1000)
    statement.print_state(0.3)
    assert "INSERT INTO orders VALUES (1000): still waiting" in capsys.readouterr().out
    lab.restore_storage(host)
    statement.print_state(30)
    assert "confirmed after" in capsys.readouterr().out
    duplicate = lab.run_in_background(host, "INSERT INTO orders VALUES (%s)", 1000)
    duplicate.print_state(30)
    assert "failed: duplicate key" in capsys.readouterr().out


def test_run_in_background_returns_only_after_statement_has_connected(
    lab: Lab, host: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    connect = psycopg.connect

    def slow_connect(**options: Any) -> Any:
        time.sleep(2 * helpers.STATEMENT_HEAD_START_SECONDS)  # as on a busy machine
        return connect(**options)

    with connect(host=host, autocommit=True) as session:
        session.execute("SELECT pg_advisory_lock(4)")
        monkeypatch.setattr(psycopg, "connect", slow_connect)
        statement = lab.run_in_background(host, "SELECT pg_advisory_lock(4)")
        ((returned_at,),) = session.execute("SELECT clock_timestamp()")
        waiting_backends = "SELECT backend_start FROM pg_stat_activity WHERE wait_event = 'advisory'"
        eventually(
            lambda: session.execute(waiting_backends).fetchall(), "the statement waits for the advisory lock"
        )
        assert session.execute(waiting_backends).fetchall() < [(returned_at,)]
    statement.join()


@pytest.mark.slow
def test_slow_storage_node_pauses_node_repeatedly_until_block_ends(
    lab: Lab, region: LocalRegion, shop: str
) -> None:
    def pause_count() -> int:
        events = region.rds.describe_events(SourceType="db-cluster", SourceIdentifier=shop)["Events"]
        return sum("Storage node b1 has been paused" in event["Message"] for event in events)

    with lab.slow_storage_node("b1", shop):
        eventually(lambda: pause_count() >= 2, "the storage node has been paused twice")
    count_after_block = pause_count()
    lab.restore_storage(region.describe_cluster(shop)["Endpoint"])
    assert pause_count() == count_after_block


def test_slow_storage_node_prints_error_for_unknown_node(
    lab: Lab, shop: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with lab.slow_storage_node("b7", shop):
        assert "There is no storage node 'b7'" in capsys.readouterr().out


@pytest.fixture
def az_outage(lab: Lab) -> Iterator[None]:
    lab.fault("az", "us-west-2c")
    yield
    lab.restore_storage()


def test_wait_timeout_mentions_no_az_without_outage(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    stuck = {"DBInstanceStatus": "modifying", "AvailabilityZone": "us-west-2c"}
    monkeypatch.setattr(helpers, "describe_instance", lambda _rds, _name: stuck)
    monkeypatch.setattr(helpers, "CHANGE_SECONDS", 0.5)
    with pytest.raises(StillWaitingError) as raised:
        lab.wait_until_available("copy")
    assert (
        str(raised.value)
        == "copy is still modifying. To wait longer, call `lab.wait_until_available` with the instance's name."
    )


@pytest.mark.usefixtures("az_outage")
def test_wait_prints_status_once_and_timeout_names_az_outage(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    stuck = {"DBInstanceStatus": "modifying", "AvailabilityZone": "us-west-2c"}
    monkeypatch.setattr(helpers, "describe_instance", lambda _rds, _name: stuck)
    monkeypatch.setattr(waiting, "REPORT_AFTER_SECONDS", 0.1)
    monkeypatch.setattr(helpers, "CHANGE_SECONDS", 0.5)
    with pytest.raises(StillWaitingError, match="copy is still modifying") as raised:
        lab.wait_until_available("copy")
    assert 'lab.fault("az", "us-west-2c", "undo")' in str(raised.value)
    assert capsys.readouterr().out.count("Waiting: copy is still modifying.") == 1
    assert len(raised.value._render_traceback_()) == 1


@pytest.mark.slow
@pytest.mark.usefixtures("az_outage")
def test_wait_for_new_instance_prints_hint_about_az_outage_once(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    stuck = {"DBInstanceStatus": "creating", "AvailabilityZone": "us-west-2b"}
    monkeypatch.setattr(helpers, "describe_instance", lambda _rds, _name: stuck)
    monkeypatch.setattr(helpers, "HINT_AFTER_SECONDS", 0.1)
    monkeypatch.setattr(waiting, "REPORT_AFTER_SECONDS", 0.0)
    monkeypatch.setattr(helpers, "CREATE_SECONDS", 0.5)
    with pytest.raises(StillWaitingError):
        lab.wait_until_available("new")
    assert capsys.readouterr().out.count('lab.fault("az", "us-west-2c", "undo")') == 1


@pytest.mark.slow
def test_rds_instance_can_be_awaited_and_deleted(lab: Lab, region: LocalRegion) -> None:
    params: dict[str, Any] = {"DBInstanceClass": "db.r6g.large", "AllocatedStorage": 20}
    region.rds.create_db_instance(
        DBInstanceIdentifier="single",
        Engine="postgres",
        MasterUsername="teacher",
        MasterUserPassword="correct-horse-9",
        **params,
    )
    lab.wait_until_available("single")
    lab.delete_instances("single")
    names = [item["DBInstanceIdentifier"] for item in region.rds.describe_db_instances()["DBInstances"]]
    assert "single" not in names


@pytest.mark.slow
def test_fail_over_promotes_named_instance_and_is_idempotent(
    region: LocalRegion, lab: Lab, shop: str
) -> None:
    cluster = lab.cluster(shop)
    cluster.add_instance(f"{shop}-2")
    cluster.fail_over(f"{shop}-2")
    assert region.writer_id(shop) == f"{shop}-2"
    cluster.fail_over(f"{shop}-2")
    assert region.writer_id(shop) == f"{shop}-2"


@pytest.mark.slow
def test_plot_load_draws_wait_events_and_prints_top_statements(
    lab: Lab,
    host: str,
    region: LocalRegion,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    legends: list[list[str]] = []
    x_starts: list[float] = []

    def show() -> None:
        (axes,) = plt.gcf().axes
        legends.append(axes.get_legend_handles_labels()[1])
        x_starts.append(axes.get_xlim()[0])
        plt.close()

    monkeypatch.setattr(plt, "show", show)
    instance = region.writer_id(host.split(".", maxsplit=1)[0])  # Another test may have failed over.
    lab.plot_load(instance)
    assert "EnablePerformanceInsights=True" in capsys.readouterr().out
    lab.plot_load("nobody")
    assert "There is no instance nobody." in capsys.readouterr().out
    region.rds.modify_db_instance(DBInstanceIdentifier=instance, EnablePerformanceInsights=True)

    def is_statement_listed() -> bool:
        lab.query(host, "select count(*), pg_sleep(1.5) from orders where id > %s", 7)
        lab.plot_load(instance)
        return "select count(*), pg_sleep(?) from orders where id > $1" in capsys.readouterr().out

    eventually(is_statement_listed, "the query is listed among the top statements")
    assert "Timeout: PgSleep" in legends[-1]
    lab.plot_load(instance, minutes=60)
    assert -60 < x_starts[-1] < 1, "the plot starts at the first sample, not an hour ago"
