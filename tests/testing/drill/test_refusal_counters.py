"""A refusal counter of either engine counts only what is refused after its start, however often it is read."""

from collections import Counter
from types import SimpleNamespace

import pytest

from aurora_lab.testing.cluster import Login
from aurora_lab.testing.drill import binlog, triggers

LOGIN = Login("shop", "secret", "orders")
ER_OPTION_PREVENTS_STATEMENT = 1290


def fake_postgresql(folder):
    instances = folder / "clusters" / "shop" / "instances"
    instances.mkdir(parents=True)
    cluster = SimpleNamespace(login=LOGIN, home=SimpleNamespace(data=folder))

    def refuse(instance, writes, logins):
        with (instances / f"{instance}.log").open("a") as log:
            for user in (LOGIN.user, "another"):
                prefix = f"2026-01-01 00:00:00 UTC:127.0.0.1(4):{user}@{LOGIN.database}:[13]"
                log.write(f"{prefix}:ERROR:  cannot execute INSERT in a read-only transaction\n" * writes)
                log.write(f"{prefix}:FATAL:  password authentication failed\n" * logins)

    return refuse, lambda: triggers._LoggedRefusalCounter(cluster).count_refusals


def fake_mysql(_folder):
    errors = {"writer": Counter(), "reader": Counter()}
    cluster = SimpleNamespace(
        writer_and_readers=lambda: ("writer", ["reader"]),
        execute_as_admin=lambda instance, _sql: list(errors[instance].items()),
    )

    def refuse(instance, writes, logins):
        errors[instance].update({ER_OPTION_PREVENTS_STATEMENT: writes, binlog.ER_ACCESS_DENIED_ERROR: logins})

    return refuse, lambda: binlog.BinlogRecorder.start_refusal_counter(SimpleNamespace(_cluster=cluster))


@pytest.mark.parametrize("fake_engine", [fake_postgresql, fake_mysql])
def test_second_counter_leaves_out_the_refusals_of_the_first(tmp_path, fake_engine):
    refuse, start_counter = fake_engine(tmp_path)
    count_first = start_counter()
    refuse("writer", writes=3, logins=1)
    count_second = start_counter()
    assert count_first() == (3, 1)
    assert count_second() == (0, 0)
    refuse("writer", writes=1, logins=0)
    refuse("reader", writes=4, logins=2)
    assert count_first() == (8, 3)
    assert count_second() == (5, 2)
