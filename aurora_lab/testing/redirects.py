"""Leads MySQL's clients to the right endpoint where all endpoints share one address, as on macOS.

A MySQL client can't say in time which name it has used, so there each endpoint also listens on a port of its own. A
client that asks for the endpoint's port in the API is sent to that one.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from aurora_lab.emulator.client.client import call_lab_api
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.endpoints.names import normalize_host

Redirects = Mapping[str, Sequence[int]]
"""By endpoint: its port in the API, and its own."""
_OPTION = re.compile(r"(?P<name>-h|-P|--host(?==|$)|--port(?==|$))=?(?P<value>.*)", re.DOTALL)


def endpoint_redirects(home: Home, seconds: float = 60.0) -> Redirects:
    """Empty where each endpoint has an address of its own. Raises RegionError."""
    return dict(call_lab_api(home, "names", seconds=seconds).get("redirects", {}))


def redirected(arguments: Sequence[str], redirects: Redirects, environment: Mapping[str, str]) -> list[str]:
    """The arguments of `mysql` or `mysqldump`, with the own port of the endpoint that they name.

    A port that isn't the endpoint's stays, so that it fails as on AWS.
    """
    end = arguments.index("--") if "--" in arguments else len(arguments)
    host, port = "", environment.get("MYSQL_TCP_PORT", "")
    words = iter(arguments[:end])
    for word in words:
        if option := _OPTION.fullmatch(word):
            value = option["value"] or next(words, "")
            host, port = (value, port) if option["name"] in ("-h", "--host") else (host, value)
    if ports := redirects.get(normalize_host(host)):
        public, own = ports
        if port in ("", str(public)):
            return [*arguments[:end], f"--port={own}", *arguments[end:]]  # the last one counts
    return list(arguments)
