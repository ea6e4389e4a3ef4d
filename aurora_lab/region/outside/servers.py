"""Servers that a region has left running, because it was killed."""

from __future__ import annotations

from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from aurora_lab.region.home import Home
from aurora_lab.runtime.base import RuntimeUnavailableError

SERVER_SECONDS = 10.0


def end_servers(home: Home, runtimes: tuple[str, ...] = ("embedded", "auto")) -> None:
    """Stop every server and storage node with files below a home whose region has ended.

    If the region's own runtime is not known, both are searched; `auto` finds containers, if there are any.
    """
    from aurora_lab.runtime.select import choose  # noqa: PLC0415 - asks the container engine

    if not home.data.is_dir():
        return
    end_mysql_servers(home)
    for name in runtimes:
        with suppress(RuntimeUnavailableError):
            runtime, _ = choose(name, home.folder)
            if servers := runtime.strays(home.data, ()):
                with ThreadPoolExecutor(len(servers)) as threads:
                    list(threads.map(lambda server: server.stop("fast", SERVER_SECONDS), servers))
            runtime.end_programs(home.data)
            runtime.close()


def end_mysql_servers(home: Home, known: Collection[str] = ()) -> None:
    """End the MySQL servers of all clusters below a home but the known ones, by resource id in lower case."""
    clusters = home.data.resolve() / "clusters"
    if any(clusters.glob("*/volume/seed/ibdata1")):  # to look through all processes takes a while
        from aurora_lab.runtime.mysql.server import running_below  # noqa: PLC0415 - only where there is MySQL

        for server in running_below(clusters):
            if server.spec.data.relative_to(clusters).parts[0] not in known:
                server.stop(seconds=SERVER_SECONDS)
