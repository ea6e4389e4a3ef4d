"""Tests long polling: a waiter gets its response once the state changes, without exhausting the server's threads."""

import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.long_polling import (
    RECHECK_SECONDS,
    LongPollSlots,
    long_poll,
    long_poll_context,
)
from aurora_lab.emulator.controlplane.api.server import MAX_THREADS
from support.api.stub_server import WAITER_USER_AGENT, post_rds, serve_providers

DESCRIBE_CLUSTERS = "Action=DescribeDBClusters&Version=2014-10-31"


@pytest.fixture
def waiter_slots() -> Iterator[LongPollSlots]:
    """Run the test as if it handled a waiter's request, and yield the long poll slots."""
    slots = LongPollSlots()
    with long_poll_context(WAITER_USER_AGENT, slots):
        yield slots


def test_long_poll_outside_waiter_request_returns_immediately() -> None:
    calls: list[int] = []
    started = time.monotonic()
    assert long_poll(lambda: bool(calls.append(1)), threading.Condition(), 5.0) is False
    assert time.monotonic() - started < 1.0


@pytest.mark.usefixtures("waiter_slots")
def test_long_poll_returns_true_if_predicate_already_holds() -> None:
    assert long_poll(lambda: True, threading.Condition(), 5.0) is True


@pytest.mark.usefixtures("waiter_slots")
def test_long_poll_returns_false_at_timeout() -> None:
    started = time.monotonic()
    assert long_poll(lambda: False, threading.Condition(), 0.3) is False
    assert 0.25 < time.monotonic() - started < 3.0


@pytest.mark.usefixtures("waiter_slots")
def test_long_poll_notices_change_without_notification() -> None:
    until = time.monotonic() + 2 * RECHECK_SECONDS
    assert long_poll(lambda: time.monotonic() > until, threading.Condition(), 10.0) is True
    assert time.monotonic() - until < 5.0


@pytest.mark.usefixtures("waiter_slots")
def test_long_poll_evaluates_predicate_without_holding_condition() -> None:
    """A notifier may hold the store's lock, which the predicate needs too. That must not deadlock."""
    store_lock, changed = threading.Lock(), threading.Condition()
    done = threading.Event()

    def is_done() -> bool:
        with store_lock:
            return done.is_set()

    def change() -> None:
        with store_lock:
            time.sleep(0.05)
            done.set()
            with changed:
                changed.notify_all()

    threading.Timer(0.05, change).start()
    assert long_poll(is_done, changed, 10.0) is True


def test_long_poll_returns_immediately_when_all_slots_are_taken() -> None:
    slots = LongPollSlots(1)
    with (
        long_poll_context(WAITER_USER_AGENT, slots),
        slots.try_acquire() as first,
        slots.try_acquire() as second,
    ):
        assert (first, second) == (True, False)
        started = time.monotonic()
        assert long_poll(lambda: False, threading.Condition(), 5.0) is False
        assert time.monotonic() - started < 1.0
    with slots.try_acquire() as again:
        assert again


def test_closing_slots_ends_pending_long_poll(waiter_slots: LongPollSlots) -> None:
    threading.Timer(0.2, waiter_slots.close).start()
    started = time.monotonic()
    assert long_poll(lambda: False, threading.Condition(), 20.0) is False
    assert time.monotonic() - started < 5.0


class LongPollingProvider:
    """An RDS provider that delays each waiter's response until `release` is called."""

    def __init__(self) -> None:
        self.changed = threading.Condition()
        self.released = False
        self.requests_received = threading.Semaphore(0)

    def describe_db_clusters(self) -> dict[str, Any]:
        self.requests_received.release()
        is_available = long_poll(lambda: self.released, self.changed, 20.0)
        return {"DBClusters": [{"Status": "available" if is_available else "creating"}]}

    def release(self) -> None:
        self.released = True
        with self.changed:
            self.changed.notify_all()


@pytest.mark.parametrize("waiters", [30, 2 * MAX_THREADS])
def test_many_long_polling_waiters_do_not_block_other_requests(waiters: int) -> None:
    provider = LongPollingProvider()
    with serve_providers({"rds": provider}) as server, ThreadPoolExecutor(waiters) as pool:
        futures = [
            pool.submit(post_rds, server.port, DESCRIBE_CLUSTERS, WAITER_USER_AGENT) for _ in range(waiters)
        ]
        for _ in range(waiters):
            assert provider.requests_received.acquire(timeout=20)
        started = time.monotonic()
        for _ in range(20):
            assert b"creating" in post_rds(server.port, DESCRIBE_CLUSTERS)[1]
        assert time.monotonic() - started < 5.0
        provider.release()
        responses = [future.result(timeout=20) for future in futures]
    assert {status for status, _ in responses} == {200}
    long_polled = sum(b"available" in body for _, body in responses)
    # All of 30 waiters get a slot. With more waiters than slots, the rest get the current status at once.
    assert long_polled == waiters if waiters == 30 else 30 <= long_polled < waiters


def test_server_close_answers_pending_long_poll_with_current_status() -> None:
    provider = LongPollingProvider()
    with ThreadPoolExecutor(1) as pool:
        with serve_providers({"rds": provider}) as server:
            future = pool.submit(post_rds, server.port, DESCRIBE_CLUSTERS, WAITER_USER_AGENT)
            assert provider.requests_received.acquire(timeout=20)
        status, body = future.result(timeout=10)
    assert status == 200
    assert b"creating" in body
