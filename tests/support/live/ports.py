"""Ports for servers that tests start without a region, and so without its retry on a port that is taken."""

from __future__ import annotations

import os
import secrets
from itertools import cycle, islice

from aurora_lab.common.ports import SERVER_PORTS, is_port_free

PORTS_PER_WORKER, MAX_WORKERS = 150, 64

_worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw-1").removeprefix("gw")) % MAX_WORKERS
_end = SERVER_PORTS.start - _worker * PORTS_PER_WORKER
# Start at random, because a second test run may be using the same range.
_ports = islice(cycle(range(_end - PORTS_PER_WORKER, _end)), secrets.randbelow(PORTS_PER_WORKER), None)


def reserve_port() -> int:
    """Return a free port that no region and no other worker will choose, however long it stays unused."""
    return next(port for port in islice(_ports, PORTS_PER_WORKER) if is_port_free("127.0.0.1", port))
