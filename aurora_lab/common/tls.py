"""TLS sockets for threads that serve several connections.

OpenSSL has one error queue for each thread, and Python leaves the error of a failed write in it (CPython issue
148594). The next read that has to wait then raises that error, even on a healthy connection.
"""

import ssl
from collections.abc import Callable
from contextlib import suppress
from typing import Any


def _clear_error_queue() -> None:
    # Python has no function for this, but it calls `ERR_clear_error` when it rejects a list of ciphers.
    with suppress(ssl.SSLError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers("")


def _clearing_error_queue(method: Callable[..., Any]) -> Callable[..., Any]:
    def call(*args: Any, **kwargs: Any) -> Any:
        try:
            return method(*args, **kwargs)
        except OSError as error:
            if not isinstance(error, ssl.SSLError):
                _clear_error_queue()
            raise

    return call


class _IsolatedSocket(ssl.SSLSocket):
    # `recv`, `recv_into` and `sendall` call these. A read can write, too: an alert, if the peer has gone.
    read = _clearing_error_queue(ssl.SSLSocket.read)
    send = _clearing_error_queue(ssl.SSLSocket.send)


class TlsContext(ssl.SSLContext):
    """A context whose broken connections don't break other connections of the same thread."""

    sslsocket_class = _IsolatedSocket


def unverified_client_context() -> TlsContext:
    context = TlsContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
