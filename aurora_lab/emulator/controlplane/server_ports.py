"""Reassigns the server ports that other programs took while the region was stopped."""

import logging
from collections.abc import Collection
from typing import Any

from aurora_lab.common.ports import is_port_free
from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER
from aurora_lab.emulator.controlplane.orphans import find_running_mysql_servers
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Kind

log = logging.getLogger(__name__)

SERVER_KINDS: tuple[Kind[Any], ...] = (INSTANCE, CLUSTER, DSQL_CLUSTER)


def reassign_taken_ports(region: RegionState, server_ports: Collection[int]) -> None:
    """Give a free port to each server whose port is taken. Call this before the endpoints are published.

    Waiting for the server's start to fail is too late. Until then, the router would send its clients to the
    other program, which may be another region's database with the same password.
    """
    taken_ports = {port for port in server_ports if not is_port_free("127.0.0.1", port)}
    if not taken_ports:
        return
    # A killed region leaves its servers running, and they are adopted on their ports.
    data = region.home.data
    own_servers = (*region.runtime.find_orphans(data, ()), *find_running_mysql_servers(data))
    taken_ports -= {server.spec.port for server in own_servers}
    for kind in SERVER_KINDS:
        for identifier in region.store.view(kind):
            document: Any = region.store.get(kind, identifier)
            private = document["_lab"]
            for server in (private, private.get("standby"), secondary_storage_server(document)):
                if server and server.get("port") in taken_ports:
                    log.info("port %d of %s is in use, choosing another one", server["port"], identifier)
                    server["port"] = region.allocate_port()
                    region.store.put(kind, identifier, document)
