"""Lets psycopg and psycopg2 connect to a list of the region's endpoints.

libpq wants one address for each host name, but `PGHOSTADDR` has only one: that of the router, which serves them all.
`shims/sitecustomize.py` loads this file in the user's own Python, so it can't import the lab or use new syntax.
"""

import os
import sys
from collections.abc import Callable, Mapping
from typing import Any

lazy import psycopg
lazy from psycopg.conninfo import conninfo_to_dict


def install_host_list_support() -> None:
    """Wrap the method through which each of psycopg's connections reads its parameters. Repeating this is harmless."""
    for connection_class in (psycopg.Connection, psycopg.AsyncConnection):
        method: Any = getattr(connection_class, "_get_connection_params", None)
        if method is not None and method.__module__ != __name__:
            connection_class._get_connection_params = _wrap(method.__func__)  # type: ignore[method-assign]


def install_psycopg2_support() -> None:
    extensions: Any = sys.modules["psycopg2.extensions"]
    original = extensions.make_dsn

    def make_dsn(*args: Any, **options: Any) -> Any:
        dsn = original(*args, **options)
        return original(dsn, **_list_addresses(extensions.parse_dsn(dsn)))

    extensions.make_dsn = make_dsn


def _wrap(original: Callable[..., Any]) -> Any:
    def get_connection_params(cls: type, conninfo: str, /, **options: Any) -> Any:
        return original(
            cls, conninfo, **{**options, **_list_addresses(conninfo_to_dict(conninfo, **options))}
        )

    return classmethod(get_connection_params)


def _list_addresses(params: Mapping[str, Any]) -> dict[str, str]:
    """Return the option `hostaddr` with an address for each host, if these parameters need it."""
    hosts = str(params.get("host") or os.environ.get("PGHOST", "")).split(",")
    address = os.environ.get("PGHOSTADDR", "")
    if len(hosts) > 1 and address and "," not in address and "hostaddr" not in params:
        return {"hostaddr": ",".join([address] * len(hosts))}
    return {}
