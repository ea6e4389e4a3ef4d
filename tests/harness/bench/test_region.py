"""Tests how the benchmarks wait for a database."""

import psycopg
import pytest

from aurora_lab.harness.bench.region import wait_until_connectable
from support.fakes.sql import FakePostgres

pytestmark = pytest.mark.extended


def test_waiting_for_a_connection_lasts_until_the_outage_is_over(clock):
    database = FakePostgres({"pg_is_in_recovery": [(False,)]})
    database.connect_answer = lambda: clock.now < 2 and psycopg.OperationalError()
    wait_until_connectable(database.connect)
    assert clock.now == pytest.approx(2, abs=0.01)


def test_reader_does_not_count_as_a_writer(clock):
    database = FakePostgres({"pg_is_in_recovery": lambda: clock.sleep(10) or [(True,)]})
    with pytest.raises(TimeoutError, match="a database answers"):
        wait_until_connectable(database.connect)
