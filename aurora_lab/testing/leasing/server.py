"""The lease server: `python -m aurora_lab.testing.leasing.server`. Its client is `fixtures/lease_client.py`.

It reads a token from standard input and prints its port. It exits when standard input closes, even if pytest is
killed. A request is a POST of `[method, arguments]` for a public method of `LeaseServer`.

The response is `{"value": …}`, `{"skip": reason}` or `{"error": reason}`. HTTP lets a test call from several threads
at once, for example to fail over in the background.
"""

import hmac
import json
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from itertools import count
from socketserver import ThreadingTCPServer
from typing import Any

from aurora_lab.common.environment import isolated_environment
from aurora_lab.common.threads import start_daemon
from aurora_lab.common.type_aliases import Document
from aurora_lab.testing.temporary_region import start_region_in_background
lazy from aurora_lab.testing.drill.incidents import UnsupportedIncidentError
lazy from aurora_lab.testing.leasing.aws import AwsLeaseProvider
lazy from aurora_lab.testing.leasing.local import LocalLeaseProvider


class LeaseServer:
    """The methods that clients call. Each lease and each open context has a numeric handle until `release`."""

    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack
        self._providers: dict[str, LocalLeaseProvider | AwsLeaseProvider] = {}
        self._open_contexts: dict[int, tuple[Any, ExitStack]] = {}
        self._handles = count(1)
        self._step = "starting a region"
        self._isolation = stack.enter_context(ExitStack())
        self._is_on_aws = False

    def current_step(self) -> str:
        """Return the step that `start_cluster` is working on."""
        return self._step

    def start_cluster(self, engine: str, url: str | None) -> None:
        """Start a cluster, unless `url` names one on AWS."""
        if url is not None:
            # A real account needs the user's own profile and credential helper.
            self._is_on_aws = True
            self._isolation.close()
            self._providers[engine] = AwsLeaseProvider(url)
            return
        if not self._is_on_aws:
            self._isolation.enter_context(isolated_environment())
        wait_for_region = self._stack.enter_context(
            start_region_in_background("aurora", lambda step: setattr(self, "_step", step))
        )
        provider_class = LocalLeaseProvider  # imports it while the region starts, which takes twice as long
        home = wait_for_region()
        self._step = "making a cluster"
        self._providers[engine] = self._stack.enter_context(closing(provider_class(home, engine)))

    def acquire(self, engine: str, database: str | None, for_test: bool) -> Document:
        """Lease `database`, which must already be in use, or a fresh database if it is None."""
        provider = self._providers[engine]

        @contextmanager
        def lease_context() -> Iterator[Any]:
            with ExitStack() as stack:
                name = database or stack.enter_context(provider.temporary_database())
                yield stack.enter_context(provider.lease(name, for_test=for_test))

        handle = self._register_context(lease_context(), self._stack)
        lease = self._open_contexts[handle][0]
        return {
            "number": handle,
            **{name: getattr(lease, name) for name in ("url", "endpoint", "reader_endpoint")},
        }

    def call(self, lease_handle: int, method: str, *arguments: Any) -> Any:
        return getattr(self._open_contexts[lease_handle][0], method)(*arguments)

    def enter_context(self, lease_handle: int, method: str, *arguments: Any) -> int:
        """Enter a context manager of a lease and return its handle. It is exited when the lease ends, if not before."""
        return self._register_context(
            self.call(lease_handle, method, *arguments), self._open_contexts[lease_handle][0].cleanup
        )

    def release(self, handle: int) -> Any:
        """End a lease or exit a context. Return the context's results, if it has any."""
        value, stack = self._open_contexts.get(handle, (None, ExitStack()))
        stack.close()
        return value if isinstance(value, dict) else None

    def resolve_host(self, name: str) -> str | None:
        """Return the address of an endpoint in a local region, or None for any other host name."""
        return next(
            filter(None, (provider.endpoint_addresses().get(name) for provider in self._providers.values())),
            None,
        )

    def _register_context(self, context: Any, parent: ExitStack) -> int:
        handle = next(self._handles)
        stack = ExitStack()
        self._open_contexts[handle] = stack.enter_context(context), stack
        stack.callback(self._open_contexts.pop, handle)
        parent.callback(stack.close)
        return handle


def dispatch_request(lease_server: LeaseServer, method: str, arguments: list[Any]) -> Document:
    try:
        return {"value": getattr(lease_server, method)(*arguments)}
    except Exception as error:
        return {"skip" if isinstance(error, UnsupportedIncidentError) else "error": str(error) or repr(error)}


def main() -> None:
    token = sys.stdin.readline().strip().encode()

    class Handler(BaseHTTPRequestHandler):
        disable_nagle_algorithm = True

        def do_POST(self) -> None:
            if not hmac.compare_digest(self.headers.get("Authorization", "").encode(), token):
                self.send_error(HTTPStatus.FORBIDDEN)
                return
            body = dispatch_request(
                lease_server, *json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            )
            self.send_response(HTTPStatus.OK)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

        def log_message(self, *_: Any) -> None:
            """Log nothing: standard error is reserved for the reason why the server exited."""

    # Use a plain TCP server, because HTTPServer looks up this machine's name in DNS, which can take seconds.
    with ExitStack() as stack, ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        lease_server = LeaseServer(stack)
        start_daemon(server.serve_forever)
        print(server.server_address[1], flush=True)  # noqa: T201
        sys.stdin.read()


if __name__ == "__main__":
    main()
