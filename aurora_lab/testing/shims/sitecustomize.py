"""Lets Python find the names in the file $AURORA_LAB_HOSTS. On PYTHONPATH where nothing else helps."""

import os
import socket
from typing import Any


def _known() -> dict[str, str]:
    found = {}
    with open(os.environ["AURORA_LAB_HOSTS"], encoding="utf-8") as file:  # noqa: PTH123 - in every Python of a program
        for line in file:
            address, *names = line.partition("#")[0].split() or [""]
            found.update(dict.fromkeys(map(str.lower, names), address))
    return found


_ADDRESSES, _others = _known(), socket.getaddrinfo


def _look_up(host: Any, *how: Any, **more: Any) -> Any:
    return _others(_ADDRESSES.get(host.lower(), host) if isinstance(host, str) else host, *how, **more)


socket.getaddrinfo = _look_up
