"""Stops orphans: servers that are still running after their region was killed."""

from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, Server
lazy from aurora_lab.emulator.runtime.mysql.server import find_mysql_servers
lazy from aurora_lab.emulator.runtime.select import select_runtime

STOP_TIMEOUT_SECONDS = 10.0


def stop_orphans(home: Home, runtimes: tuple[str, ...] = ("embedded", "auto")) -> None:
    """Stop every server and storage node with files under a home whose region has exited.

    By default, search both runtimes, because it may be unknown which one the region used. `auto` finds containers if
    there are any.
    """
    for server in find_running_mysql_servers(home.data):  # includes those of templates and other Regions
        server.stop("fast", STOP_TIMEOUT_SECONDS)
    if not home.data.is_dir():
        return
    for name in runtimes:
        with suppress(RuntimeUnavailableError):
            runtime, _ = select_runtime(name, home.folder)
            if servers := runtime.find_orphans(home.data, ()):
                with ThreadPoolExecutor(len(servers)) as threads:
                    list(threads.map(lambda server: server.stop("fast", STOP_TIMEOUT_SECONDS), servers))
            runtime.kill_background_tools(home.data)
            runtime.close()


def kill_orphans(folder: Path) -> None:
    """Kill this machine's servers that have files under a temporary folder, whose data is no longer needed.

    The servers are found by their command lines, because the files may be gone, or in a mount that only their region
    could see.
    """
    for server in find_running_mysql_servers(folder):
        server.kill()
    for main, data in list(processes.find_postmasters(folder.resolve())):
        processes.kill_server(main, data)


def find_running_mysql_servers(folder: Path) -> list[Server]:
    if not list(processes.scan_command_lines(f"--datadir={folder.resolve()}")):
        return []
    return list(find_mysql_servers(folder))


def stop_orphaned_mysql_servers(home: Home, known_clusters: Collection[str] = ()) -> None:
    """Stop the MySQL servers under a home, except those of `known_clusters` (lower-case resource ids)."""
    clusters = home.data.resolve() / "clusters"
    # Look for a MySQL cluster's files first, because scanning all processes is slow.
    if any(clusters.glob("*/volume/seed/ibdata1")):
        for server in find_mysql_servers(clusters):
            if server.spec.data.relative_to(clusters).parts[0] not in known_clusters:
                server.stop(seconds=STOP_TIMEOUT_SECONDS)
