"""Lets psycopg connect to a list of the region's endpoints.

libpq wants one address for each host name, but `PGHOSTADDR` has only one: that of the router, which serves them all.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any


def install_host_list_support() -> None:
    """Wrap the method through which each of psycopg's connections reads its parameters. Repeating this is harmless."""
    import psycopg

    for connection_class in (psycopg.Connection, psycopg.AsyncConnection):
        method: Any = getattr(connection_class, "_get_connection_params", None)
        if method is not None and method.__module__ != __name__:
            connection_class._get_connection_params = _wrap(method.__func__)  # type: ignore[method-assign]


def _wrap(original: Callable[..., Any]) -> Any:
    from psycopg.conninfo import conninfo_to_dict

    def get_connection_params(cls: type, conninfo: str, /, **options: Any) -> Any:
        params = conninfo_to_dict(conninfo, **options)
        hosts = str(params.get("host") or os.environ.get("PGHOST", "")).split(",")
        address = os.environ.get("PGHOSTADDR", "")
        if len(hosts) > 1 and address and "," not in address and "hostaddr" not in params:
            options["hostaddr"] = ",".join([address] * len(hosts))
        return original(cls, conninfo, **options)

    return classmethod(get_connection_params)
