"""The client of lesson 20's shop: it stores numbered orders in the background, and can be moved to another host."""

from contextlib import closing
from functools import partial
from threading import Event, Thread
from time import monotonic

import psycopg

from aurora_lab.course.scenarios.attempts import ReconnectingClient

INSERT_SQL = """insert into orders (id, product_id, customer, price)
    select %(id)s, id, 'web', price from products where id = 1 + %(id)s %% 5 on conflict do nothing"""
"""An order whose outcome is unknown is sent again, so storing it twice must do nothing."""
NORMAL_PAUSE_SECONDS = 0.2
MEASURING_PAUSE_SECONDS = 0.04
CONNECT_TIMEOUT_SECONDS = 3


class Checkout:
    """Sends each order until it is confirmed. So every number below `next_order` has been confirmed."""

    def __init__(self) -> None:
        self.host = ""
        self.login: dict[str, str] = {}
        """The user and password, if they aren't `$PGUSER` and `$PGPASSWORD`."""
        self.next_order = 0
        self.last_error = ""
        """The error of the latest attempt, or "" if it succeeded."""
        self.confirmed_at: list[float] | None = None
        """While a measurement runs, the monotonic time of each confirmation."""
        self._stopping = Event()
        self._thread: Thread | None = None

    @property
    def is_running(self) -> bool:
        return self._thread is not None

    def start(self, host: str) -> None:
        self.stop()
        self.host = host
        self.last_error = ""
        self._stopping.clear()
        self._thread = Thread(target=self._sell, name="checkout", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Finish the current attempt, and close the connection."""
        if self._thread is not None:
            self._stopping.set()
            self._thread.join()
            self._thread = None

    def _sell(self) -> None:
        conninfo = psycopg.conninfo.make_conninfo(
            host=self.host, connect_timeout=CONNECT_TIMEOUT_SECONDS, application_name="shop", **self.login
        )
        connect = partial(psycopg.connect, conninfo, autocommit=True)
        with closing(ReconnectingClient(connect, INSERT_SQL)) as client:
            while not self._stopping.is_set():
                self.last_error = client.attempt_query({"id": self.next_order})
                if not self.last_error:
                    self.next_order += 1
                    if (times := self.confirmed_at) is not None:
                        times.append(monotonic())
                self._stopping.wait(
                    NORMAL_PAUSE_SECONDS if self.confirmed_at is None else MEASURING_PAUSE_SECONDS
                )
