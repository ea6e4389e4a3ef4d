"""Checks that a router recovers after it runs out of file descriptors. A test runs this in a subprocess."""

import logging
import resource
import socket
import sys
import threading
from pathlib import Path

from aurora_lab.emulator.endpoints.dns import Resolver, Zone
from aurora_lab.emulator.endpoints.router import Router

warned = threading.Event()


class WarningDetector(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        if "file descriptor" in record.getMessage():
            warned.set()


logging.getLogger().addHandler(WarningDetector())
router = Router(Resolver(Zone(), lambda: 0.0), list, Path(sys.argv[1]), Path(sys.argv[2]))
port = router.start()
original_limits = resource.getrlimit(resource.RLIMIT_NOFILE)
with socket.socket() as client:
    # Open descriptors stay valid, but the router can't accept a connection.
    resource.setrlimit(resource.RLIMIT_NOFILE, (client.fileno(), original_limits[1]))
    client.settimeout(10)
    client.connect(("127.0.0.1", port))
    client.sendall(b"GET /")
    assert warned.wait(10), "the router didn't warn that it is out of file descriptors"
    resource.setrlimit(resource.RLIMIT_NOFILE, original_limits)
    assert client.recv(1) == b"E", "the waiting client got no error response"
router.close()
print("went on")
