"""Tests how the drill finds the tables that a statement reads, and those that a program has stopped reading."""

import math

import pytest

from aurora_lab.emulator.client.client import RegionError
from aurora_lab.testing.drill.reads import ReadMonitor, tables_in_select
from support.fakes.drill import Worker, World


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
def test_tables_in_select_finds_tables_of_select_statements_only(statement: str, tables: set[str]) -> None:
    assert tables_in_select(statement) == tables


def test_only_known_tables_that_are_read_in_two_intervals_are_steadily_read(monkeypatch) -> None:
    lifetimes = {"prices": math.inf, "pg_class": math.inf, "orders": 0.75}
    world = World(
        monkeypatch, [Worker(table=name, only_reads=True, lifetime=end) for name, end in lifetimes.items()]
    )
    monitor = ReadMonitor(world, world.recorder)
    world.program.start()
    assert monitor.find_steadily_read_tables() == set()
    world.sleep(0.25)
    assert monitor.find_steadily_read_tables() == {"prices"}


@pytest.mark.parametrize(("down_seconds", "unread"), [(5, ["orders"]), (math.inf, None)])
def test_time_without_any_reader_does_not_count_against_the_program(
    monkeypatch, down_seconds, unread
) -> None:
    def statement_counts(instance):
        if instance == "reader" and world.now < back_at:
            raise RegionError("it is down")
        return [("SELECT 1 FROM prices", world.now), (None, 1)] if instance == "reader" else []

    world = World(monkeypatch, [])
    back_at = world.now + down_seconds
    world.recorder.statement_counts = statement_counts
    monitor = ReadMonitor(world, world.recorder)
    if unread:
        assert monitor.find_unread_tables({"prices", "orders"}, 2) == unread
        assert world.now == pytest.approx(back_at + 2, abs=0.5)
    else:
        with pytest.raises(TimeoutError):
            monitor.find_unread_tables({"prices"}, 2)
