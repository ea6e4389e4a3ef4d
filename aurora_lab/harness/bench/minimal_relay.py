"""The router's baseline: a program that only copies bytes, with one process for each direction of a connection.

Its standard input is a listening socket, and its argument is the server's port.
"""

import os
import signal
import socket
import sys
from contextlib import suppress


def relay(listener: socket.socket, port: int) -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while True:
        with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", port)) as server:
            for source, sink in (client, server), (server, client):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if not os.fork():
                    with suppress(OSError):
                        while data := source.recv(65536):
                            sink.sendall(data)
                    with suppress(OSError):
                        sink.shutdown(socket.SHUT_WR)
                    os._exit(0)


if __name__ == "__main__":
    relay(socket.socket(fileno=0), int(sys.argv[1]))
