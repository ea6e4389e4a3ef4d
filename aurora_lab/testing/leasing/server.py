"""The lender's process: `python -m aurora_lab.testing.leasing.server`. `fixtures/lender.py` is its client.

It reads a token from its standard input, prints its port, and ends with that input, even if pytest is killed. A request
is a POST of `[name, arguments]` to a public method of `Lender`. The answer is `{"value": …}`, `{"skip": why}` or
`{"error": why}`. HTTP lets a test call from several threads at once, as one does that fails over in the background.
"""

from __future__ import annotations

import hmac
import json
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from itertools import count
from socketserver import ThreadingTCPServer
from typing import TYPE_CHECKING, Any

from aurora_lab.emulator.runtime.environment import isolated_environment
from aurora_lab.testing.own_region import starting_region

if TYPE_CHECKING:
    from aurora_lab.testing.leasing.aws import AwsCluster
    from aurora_lab.testing.leasing.local import LocalClusters


class Lender:
    """Whatever lasts, a loan or a `with` block, has a number until `leave` ends it."""

    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack
        self._clusters: dict[str, LocalClusters | AwsCluster] = {}
        self._open: dict[int, tuple[Any, ExitStack]] = {}
        self._numbers = count(1)
        self._step = "starting a region"
        self._isolation = stack.enter_context(ExitStack())
        self._on_aws = False

    def step(self) -> str:
        """What a start is busy with."""
        return self._step

    def begin(self, engine: str, url: str | None) -> None:
        """Start a cluster, unless `url` names one on AWS."""
        if url is not None:
            from aurora_lab.testing.leasing.aws import AwsCluster  # noqa: PLC0415

            # A real account needs the user's own profile and credential helper.
            self._on_aws = True
            self._isolation.close()
            self._clusters[engine] = AwsCluster(url)
            return
        if not self._on_aws:
            self._isolation.enter_context(isolated_environment())
        region = self._stack.enter_context(
            starting_region("aurora", lambda step: setattr(self, "_step", step))
        )
        # Takes half as long to load as the region to start: both happen at once.
        from aurora_lab.testing.leasing.local import LocalClusters  # noqa: PLC0415

        home, self._step = region(), "making a cluster"
        self._clusters[engine] = self._stack.enter_context(closing(LocalClusters(home, engine)))

    def lend(self, engine: str, database: str | None, to_a_test: bool) -> dict[str, Any]:
        """Lend a database that is lent already, or a fresh one."""
        clusters = self._clusters[engine]

        @contextmanager
        def lent() -> Iterator[Any]:
            with ExitStack() as stack:
                name = database or stack.enter_context(clusters.database())
                yield stack.enter_context(clusters.lend(name, to_a_test=to_a_test))

        number = self._enter(lent(), self._stack)
        loan = self._open[number][0]
        return {
            "number": number,
            **{name: getattr(loan, name) for name in ("url", "endpoint", "reader_endpoint")},
        }

    def call(self, loan: int, name: str, *arguments: Any) -> Any:
        return getattr(self._open[loan][0], name)(*arguments)

    def enter(self, loan: int, name: str, *arguments: Any) -> int:
        """Begin a `with` block, which ends with the loan at the latest."""
        return self._enter(self.call(loan, name, *arguments), self._open[loan][0].undo)

    def leave(self, number: int) -> Any:
        """End it. Returns what a block has found."""
        found, stack = self._open.get(number, (None, ExitStack()))
        stack.close()
        return found if isinstance(found, dict) else None

    def address(self, name: str) -> str | None:
        """The address of a host name, if that is one of a local region's."""
        return next(filter(None, (each.addresses().get(name) for each in self._clusters.values())), None)

    def _enter(self, block: Any, within: ExitStack) -> int:
        number, stack = next(self._numbers), ExitStack()
        self._open[number] = stack.enter_context(block), stack
        stack.callback(self._open.pop, number)
        within.callback(stack.close)
        return number


def answer(lender: Lender, name: str, arguments: list[Any]) -> dict[str, Any]:
    try:
        return {"value": getattr(lender, name)(*arguments)}
    except Exception as error:
        from aurora_lab.testing.drill.incidents import NotHereError  # noqa: PLC0415 - as in `begin`

        return {"skip" if isinstance(error, NotHereError) else "error": str(error) or repr(error)}


def main() -> None:
    token = sys.stdin.readline().strip().encode()

    class Handler(BaseHTTPRequestHandler):
        disable_nagle_algorithm = True

        def do_POST(self) -> None:
            if not hmac.compare_digest(self.headers.get("Authorization", "").encode(), token):
                self.send_error(HTTPStatus.FORBIDDEN)
                return
            body = answer(lender, *json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(HTTPStatus.OK)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

        def log_message(self, *_: Any) -> None:
            """Its standard error is for why it ended."""

    # HTTPServer would ask DNS for this machine's name, which takes seconds on some.
    with ExitStack() as stack, ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        lender = Lender(stack)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        print(server.server_address[1], flush=True)  # noqa: T201
        sys.stdin.read()


if __name__ == "__main__":
    main()
