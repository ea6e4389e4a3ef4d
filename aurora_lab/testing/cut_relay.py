"""Passes connections on to the region, and breaks one at a chosen statement.

TLS goes through from end to end, so no statement can be read. But a client sends one and waits for the answer: each is
one flight of bytes to the server, and one back. A connection can break on either way, and to the client both look the
same:

    before the flight goes on     the database has never heard of it
    before the answer does        the database has carried it out
"""

from __future__ import annotations

import random
import select
import socket
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass

LOCAL = "127.0.0.1"
PIECE = 1 << 16
GOODBYE = 22
"""Bytes of the TLS record in which a client says that it closes the connection. It waits for no answer."""
RECORD_HEADER = 5
REFUSALS = (0, 0, 1, 3, 6)
"""How many connections may fail after a cut, as in a failover."""
REFUSING_SECONDS = 0.3
"""How long they may fail: a program that doubles its pauses would have to wait for minutes."""

UNSENT = "The connection broke before the statement got to the database."
UNTOLD = "The database carried out the statement, but the answer got lost."
REFUSED = "The database took no connection."
ANSWERED = "The database carried out the statement, and answered."


@dataclass(frozen=True, slots=True)
class Cut:
    """Where a connection breaks."""

    skip: int
    """How many statements are answered first."""
    untold: bool
    """Whether the database has carried out the statement."""
    refusals: int
    """How many connections fail afterwards."""


def cuts(seed: int, statements: int) -> list[Cut]:
    """One or two cuts for a program that sends so many statements each time. The second may hit its next try.

    Any eight seeds in a row have every order of lost statements and lost answers.
    """
    chance = random.Random(seed)
    untold = [bool(seed & 1), *([bool(seed & 4)] if seed & 2 else [])]
    return [Cut(chance.randrange(statements), lost, chance.choice(REFUSALS)) for lost in untold]


class CutRelay:
    """Listens on a port of its own until it is closed."""

    def __init__(self, to: tuple[str, int]) -> None:
        self._to = to
        self._lock = threading.Lock()
        self._cuts: deque[Cut] = deque()
        self._left = self._refusals = 0
        self._refuses_until = 0.0
        self._open: set[socket.socket] = set()
        self.opening = 0
        """How many flights it takes to sign in. Those are no statements."""
        self.before_loss: Callable[[], object] = lambda: None
        """Called once the database has carried out a statement whose client won't be told."""
        self.told: list[str] = []
        """What has happened since `arm`, a sentence for each statement and each refused connection."""
        self._listener = socket.create_server((LOCAL, 0))
        self.port = int(self._listener.getsockname()[1])
        threading.Thread(target=self._listen, daemon=True).start()

    def arm(self, cuts: Iterable[Cut]) -> None:
        """From now on, break connections here. Forgets what was told, and cuts that haven't happened."""
        with self._lock:
            self._cuts = deque(cuts)
            self._refusals = 0
            self._left = self._cuts[0].skip if self._cuts else 0
            self.told = []

    @property
    def done(self) -> bool:
        """Whether all cuts have happened, and connections work again."""
        with self._lock:
            return not self._cuts and not (self._refusals and time.monotonic() < self._refuses_until)

    @property
    def answered(self) -> int:
        """How many statements were answered since `arm`."""
        return self.told.count(ANSWERED)

    def close(self) -> None:
        """Listen no more, and end all connections."""
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        with self._lock:
            ends = list(self._open)
        for end in ends:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def _listen(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._carry, args=[client], daemon=True).start()

    def _carry(self, client: socket.socket) -> None:
        with client, suppress(OSError):
            if self._refuses():
                return
            with socket.create_connection(self._to) as server:
                for end in (client, server):
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                with self._lock:
                    self._open |= {client, server}
                try:
                    self._pass_on(client, server)
                finally:
                    with self._lock:
                        self._open -= {client, server}

    def _pass_on(self, client: socket.socket, server: socket.socket) -> None:
        flights, asking, cut = 0, False, None
        while True:
            ready = select.select([client, server], [], [])[0]
            if client in ready:
                if not (data := client.recv(PIECE)):
                    return
                if not asking and not _says_goodbye(data):
                    asking, flights = True, flights + 1
                    cut = self._cut_here() if flights > self.opening else None
                    if cut and not cut.untold:
                        self._broke(cut, UNSENT)
                        return
                server.sendall(data)
            if server in ready:
                if not (data := server.recv(PIECE)):
                    return
                if asking:
                    asking = False
                    if cut:
                        self.before_loss()
                        self._broke(cut, UNTOLD)
                        return
                    if flights > self.opening:
                        self.told.append(ANSWERED)
                client.sendall(data)

    def _refuses(self) -> bool:
        with self._lock:
            if self._refusals and time.monotonic() < self._refuses_until:
                self._refusals -= 1
                self.told.append(REFUSED)
                return True
        return False

    def _cut_here(self) -> Cut | None:
        """The cut that is due at this statement, or None."""
        with self._lock:
            if not self._cuts:
                return None
            if self._left:
                self._left -= 1
                return None
            cut = self._cuts.popleft()
            self._left = self._cuts[0].skip if self._cuts else 0
            return cut

    def _broke(self, cut: Cut, how: str) -> None:
        with self._lock:
            self._refusals = cut.refusals
            self._refuses_until = time.monotonic() + REFUSING_SECONDS
            self.told.append(how)


def _says_goodbye(data: bytes) -> bool:
    return int.from_bytes(data[3:RECORD_HEADER], "big") == GOODBYE
