"""Makes Python resolve the names in the file $AURORA_LAB_HOSTS. Put on PYTHONPATH as a last resort."""

import os
import socket
from typing import Any


def _read_hosts_file() -> dict[str, str]:
    addresses = {}
    with open(os.environ["AURORA_LAB_HOSTS"], encoding="utf-8") as file:  # noqa: PTH123 - importing pathlib would slow down startup
        for line in file:
            address, *names = line.partition("#")[0].split() or [""]
            addresses.update(dict.fromkeys(map(str.lower, names), address))
    return addresses


_ADDRESSES = _read_hosts_file()
_original_getaddrinfo = socket.getaddrinfo


def _getaddrinfo(host: Any, *args: Any, **kwargs: Any) -> Any:
    return _original_getaddrinfo(
        _ADDRESSES.get(host.lower(), host) if isinstance(host, str) else host, *args, **kwargs
    )


socket.getaddrinfo = _getaddrinfo
