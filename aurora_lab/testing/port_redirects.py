"""Redirects MySQL clients to an endpoint's dedicated port where all endpoints share one address (macOS).

A MySQL client doesn't send the host name early enough for routing, so each endpoint also listens on a dedicated port.
A client that asks for the port shown in the API is redirected to the dedicated one.
"""

import re
from collections.abc import Mapping, Sequence

from aurora_lab.common.home import Home
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.client import call_lab_api
from aurora_lab.emulator.endpoints.names import normalize_host

PortRedirects = Mapping[str, Sequence[int]]
"""Maps an endpoint's host name to its port in the API and its dedicated port."""
_HOST_OR_PORT_OPTION = re.compile(r"(?P<name>-h|-P|--host(?==|$)|--port(?==|$))=?(?P<value>.*)", re.DOTALL)


def fetch_port_redirects(home: Home, seconds: float = 60.0) -> PortRedirects:
    """Return the region's redirects, which are empty if each endpoint has its own address. May raise RegionError."""
    return dict(call_lab_api(home, "names", seconds=seconds).get("redirects", {}))


def apply_port_redirect(
    arguments: Sequence[str], redirects: PortRedirects, environment: Environment
) -> list[str]:
    """Return the arguments of `mysql` or `mysqldump` with the dedicated port of the endpoint that they name.

    A wrong port is left as it is, so that the connection fails as it would on AWS.
    """
    end = arguments.index("--") if "--" in arguments else len(arguments)
    host = ""
    port = environment.get("MYSQL_TCP_PORT", "")
    remaining = iter(arguments[:end])
    for argument in remaining:
        if option := _HOST_OR_PORT_OPTION.fullmatch(argument):
            value = option["value"] or next(remaining, "")
            host, port = (value, port) if option["name"] in ("-h", "--host") else (host, value)
    if ports := redirects.get(normalize_host(host)):
        api_port, dedicated_port = ports
        if port in ("", str(api_port)):
            return [*arguments[:end], f"--port={dedicated_port}", *arguments[end:]]  # the last --port wins
    return list(arguments)
