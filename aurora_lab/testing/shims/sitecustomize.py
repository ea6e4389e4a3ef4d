"""Makes Python resolve the names in the file $AURORA_LAB_HOSTS. Put on PYTHONPATH as a last resort."""

import os
import socket
from typing import Any


def _read_hosts_file() -> dict[str, str]:
    addresses = {}
    with open(os.environ["AURORA_LAB_HOSTS"], encoding="utf-8") as file:  # noqa: PTH123 - importing pathlib would slow down startup
        for line in file:
            address, *names = line.partition("#")[0].split() or [""]
            # The file also has the system's "::1 localhost", and gethostbyname is for IPv4.
            if ":" not in address:
                addresses.update(dict.fromkeys(map(str.lower, names), address))
    return addresses


_ADDRESSES = _read_hosts_file()


def _wrap(original: Any) -> Any:
    def lookup(host: Any, *args: Any, **kwargs: Any) -> Any:
        name = host.decode("latin-1") if isinstance(host, bytes) else str(host)
        return original(_ADDRESSES.get(name.lower(), host), *args, **kwargs)

    return lookup


for _name in ("getaddrinfo", "gethostbyname", "gethostbyname_ex"):
    setattr(socket, _name, _wrap(getattr(socket, _name)))
