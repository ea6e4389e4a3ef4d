"""Waits for many sockets, with epoll where it exists and with `selectors` elsewhere.

The forwarder waits tens of thousands of times a second. `selectors` creates an object for each ready socket, which
doubles the cost of the system call.
"""

import select
import selectors
from typing import Protocol

READ = 1
"""The same bit as EPOLLIN and selectors.EVENT_READ."""
WRITE = 4
"""The same bit as EPOLLOUT."""


class Poller(Protocol):
    """Reports the sockets that are ready (level-triggered)."""

    def set_events(self, fd: int, old_events: int, new_events: int) -> None:
        """Change the events (bits of READ and WRITE) that `fd` is polled for.

        With 0, `fd` is not polled at all, not even for errors.
        """

    def wait(self) -> list[tuple[int, int]]:
        """Block until sockets are ready, and return pairs of fd and event bits. An error sets all bits."""

    def close(self) -> None:
        """Close the poller. The sockets stay open."""


class EpollPoller:
    def __init__(self) -> None:
        self._epoll = select.epoll()
        # A bound method of the C object, so that no Python code runs between the forwarder and the system call.
        self.wait = self._epoll.poll
        self.fileno = self._epoll.fileno
        assert (READ, WRITE) == (select.EPOLLIN, select.EPOLLOUT)

    def set_events(self, fd: int, old_events: int, new_events: int) -> None:
        if not old_events:
            if new_events:
                self._epoll.register(fd, new_events)
        elif new_events:
            self._epoll.modify(fd, new_events)
        else:
            self._epoll.unregister(fd)

    def close(self) -> None:
        self._epoll.close()


class SelectorPoller:
    """A poller for systems without epoll. It uses kqueue, poll or select."""

    def __init__(self) -> None:
        self._selector = selectors.DefaultSelector()

    def set_events(self, fd: int, old_events: int, new_events: int) -> None:
        events = (selectors.EVENT_READ if new_events & READ else 0) | (
            selectors.EVENT_WRITE if new_events & WRITE else 0
        )
        if not old_events:
            if events:
                self._selector.register(fd, events)
        elif events:
            self._selector.modify(fd, events)
        else:
            self._selector.unregister(fd)

    def wait(self) -> list[tuple[int, int]]:
        return [
            (
                key.fd,
                (READ if events & selectors.EVENT_READ else 0)
                | (WRITE if events & selectors.EVENT_WRITE else 0),
            )
            for key, events in self._selector.select()
        ]

    def close(self) -> None:
        self._selector.close()


def create_poller() -> Poller:
    return EpollPoller() if hasattr(select, "epoll") else SelectorPoller()
