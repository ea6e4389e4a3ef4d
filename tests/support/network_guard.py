"""Keeps this process from reaching other machines, in tests of code that could call a real AWS account."""

import ipaddress
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest

LOCAL_NAMES = ("localhost", "")


@contextmanager
def block_network() -> Iterator[list[str]]:
    """Block lookups of and connections to other machines.

    Yield the list of blocked hosts, because the code under test may swallow the error.
    """
    blocked_hosts: list[str] = []

    def require_local(host: object) -> None:
        if not _is_local(host):
            blocked_hosts.append(str(host))
            raise socket.gaierror(f"the test blocks access to {host}")

    def guard_lookup(real: Callable[..., Any]) -> Callable[..., Any]:
        def lookup(host: object, *args: Any, **kwargs: Any) -> Any:
            require_local(host)
            return real(host, *args, **kwargs)

        return lookup

    def guard_socket_method(name: str) -> Callable[..., Any]:
        real = getattr(socket.socket, name)

        def method(self: socket.socket, *args: Any) -> Any:
            if self.family in (socket.AF_INET, socket.AF_INET6):
                require_local(args[-1][0])
            return real(self, *args)

        return method

    with pytest.MonkeyPatch.context() as patch:
        for name in ("getaddrinfo", "gethostbyname", "gethostbyname_ex", "gethostbyaddr"):
            patch.setattr(socket, name, guard_lookup(getattr(socket, name)))
        for name in ("connect", "connect_ex", "sendto"):
            patch.setattr(socket.socket, name, guard_socket_method(name))
        yield blocked_hosts


def _is_local(host: object) -> bool:
    if host is None or host in LOCAL_NAMES:
        return True
    try:
        return ipaddress.ip_address(str(host)).is_loopback
    except ValueError:
        return False
