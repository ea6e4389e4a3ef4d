"""Servers that a region has left running, because it was killed."""

from __future__ import annotations

from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, Server

SERVER_SECONDS = 10.0


def end_servers(home: Home, runtimes: tuple[str, ...] = ("embedded", "auto")) -> None:
    """Stop every server and storage node with files below a home whose region has ended.

    If the region's own runtime is not known, both are searched; `auto` finds containers, if there are any.
    """
    from aurora_lab.emulator.runtime.select import select_runtime  # noqa: PLC0415 - asks the container engine

    for server in _mysql_below(home.data):  # also those of templates, and of other Regions
        server.stop("fast", SERVER_SECONDS)
    if not home.data.is_dir():
        return
    for name in runtimes:
        with suppress(RuntimeUnavailableError):
            runtime, _ = select_runtime(name, home.folder)
            if servers := runtime.find_orphans(home.data, ()):
                with ThreadPoolExecutor(len(servers)) as threads:
                    list(threads.map(lambda server: server.stop("fast", SERVER_SECONDS), servers))
            runtime.kill_background_tools(home.data)
            runtime.close()


def kill_orphans(folder: Path) -> None:
    """Kill this machine's servers with files below a temporary folder, whose data nobody needs any more.

    They are found by their command lines: the files may be gone, or in a mount that only their region could see.
    """
    for server in _mysql_below(folder):
        server.kill()
    for main, data in list(processes.find_postmasters(folder.resolve())):
        processes.kill_server(main, data)


def _mysql_below(folder: Path) -> list[Server]:
    if not list(processes.scan_command_lines(f"--datadir={folder.resolve()}")):
        return []
    from aurora_lab.emulator.runtime.mysql.server import find_mysql_servers  # noqa: PLC0415 - only where there is MySQL

    return list(find_mysql_servers(folder))


def end_mysql_servers(home: Home, known: Collection[str] = ()) -> None:
    """End the MySQL servers of all clusters below a home but the known ones, by resource id in lower case."""
    clusters = home.data.resolve() / "clusters"
    if any(clusters.glob("*/volume/seed/ibdata1")):  # to look through all processes takes a while
        from aurora_lab.emulator.runtime.mysql.server import find_mysql_servers  # noqa: PLC0415 - only where there is MySQL

        for server in find_mysql_servers(clusters):
            if server.spec.data.relative_to(clusters).parts[0] not in known:
                server.stop(seconds=SERVER_SECONDS)
