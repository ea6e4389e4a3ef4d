"""The HTTP server in front of the application: waitress, with its own errors in AWS's format."""

from __future__ import annotations

import contextlib
import errno
import json
import logging
import re
import socket
import sys
import threading
import time
import uuid
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Protocol, TypeVar

from waitress.channel import HTTPChannel  # type: ignore[import-untyped]
from waitress.parser import HTTPRequestParser, ParsingError  # type: ignore[import-untyped]
from waitress.server import create_server  # type: ignore[import-untyped]
from waitress.task import ErrorTask, WSGITask  # type: ignore[import-untyped]
from waitress.utilities import InternalServerError  # type: ignore[import-untyped]
from waitress.wasyncore import close_all  # type: ignore[import-untyped]

from aurora_lab.emulator.controlplane.api.codec.base import (
    HttpRequest,
    HttpResponse,
    Style,
    guess_style,
    read_body,
    read_head,
    write,
    write_error,
)
from aurora_lab.emulator.controlplane.api.codec.select import codec_for
from aurora_lab.emulator.controlplane.api.dispatch import answer
from aurora_lab.emulator.controlplane.api.errors import (
    AwsError,
    disk_full,
    internal_failure,
    no_answer,
    not_implemented,
)
from aurora_lab.emulator.controlplane.api.gate import LAB, STRANGER, Gate, Guests, read_scope
from aurora_lab.emulator.controlplane.api.models import protocol_of
from aurora_lab.emulator.endpoints import peers
from aurora_lab.emulator.runtime.timeouts import wait_until

if TYPE_CHECKING:
    from _typeshed.wsgi import WSGIApplication

log = logging.getLogger(__name__)

THREADS = 48
"""The most threads: each held answer needs one, and 32 may be held. They start on demand, since each takes 16 kB."""

LARGEST_BODY = 256 << 20
"""The maximum size of an upload to S3, in bytes; beyond 512 kB, it waits on disk, not in memory."""

CONNECTIONS = 1000
IDLE_SECONDS = 60
CLOSE_SECONDS = 5.0

FULL = disk_full("the upload")
CODES = {
    413: ("RequestEntityTooLarge", f"The request's body is larger than {LARGEST_BODY} bytes."),
    431: ("RequestHeaderSectionTooLarge", "The request's headers are too large."),
    500: (
        "InternalFailure",
        "The local Aurora region failed while it answered the request. Its log says why.",
    ),
    507: (FULL.code, FULL.message),
}
"""The AWS error codes for HTTP errors that happen before the application is called."""


class _NoRoomError(InternalServerError):  # type: ignore[misc]
    code, reason = 507, "Insufficient Storage"


class _Parser(HTTPRequestParser):  # type: ignore[misc]
    """A parser that also refuses requests that Python's own libraries can't handle."""

    def received(self, data: bytes) -> int:
        try:
            return int(super().received(data))
        except OSError as error:  # long bodies are kept in a file until they are complete
            log.warning("a request's body could not be kept: %s", error)
            self.error, self.completed = _NoRoomError(str(error)), True
            return len(data)

    def parse_header(self, header_plus: bytes) -> None:
        try:
            super().parse_header(header_plus)
        except ValueError as error:  # an invalid address or number
            raise ParsingError(str(error)) from error


class _ErrorTask(ErrorTask):  # type: ignore[misc]
    """The answer to a request that the parser refused, in a format that AWS clients can read."""

    def execute(self) -> None:
        problem = self.request.error
        status = 400 if problem.code == 501 else problem.code
        code, message = CODES.get(status, ("BadRequest", f"The HTTP request is not valid: {problem.body}."))
        headers = {name.lower().replace("_", "-"): value for name, value in self.request.headers.items()}
        error = AwsError(code, message, status, sender=status < 500)
        style = guess_style(HttpRequest("", "/", "", headers))
        response = write_error(error, style, str(uuid.uuid4()))
        self.status = f"{response.status} {problem.reason if status == problem.code else 'Bad Request'}"
        self.response_headers.extend(response.headers.items())
        self.set_close_on_finish()
        self.content_length = len(response.body)
        self.write(response.body)


class _Task(WSGITask):  # type: ignore[misc]
    """A request, with data about its connection."""

    def get_environment(self) -> dict[str, Any]:
        environ: dict[str, Any] = super().get_environment()
        environ[STRANGER] = self.channel.stranger
        return environ


class _Channel(HTTPChannel):  # type: ignore[misc]
    parser_class = _Parser
    error_task_class = _ErrorTask
    task_class = _Task

    def __init__(self, server: Any, connection: socket.socket, *more: Any, **named: Any) -> None:
        # Now, while the connection is open: once it is closed, nobody can tell which user opened it.
        self.stranger = peers.stranger(connection)
        super().__init__(server, connection, *more, **named)

    def check_client_disconnected(self) -> bool:
        """Whether the client has disconnected during its request; `waitress.client_disconnected` calls this.

        waitress itself would have to keep reading, and would then drop the answers to clients that have
        closed their half of the connection.
        """
        try:
            return not self.socket.recv(1, socket.MSG_PEEK)
        except BlockingIOError:
            return False
        except OSError:
            return True


class HttpServer:
    """A server that runs until it is closed."""

    def __init__(self, app: WSGIApplication, host: str, port: int) -> None:
        self._app = app
        # Bound here and not by waitress, which would leave its threads behind if that failed.
        listening = _bound(host, port)
        self._map: dict[int, Any] = {}
        self._closed = False
        self._growing = threading.Lock()
        self._server = create_server(
            app,
            map=self._map,
            sockets=[listening],
            threads=1,
            connection_limit=CONNECTIONS,
            channel_timeout=IDLE_SECONDS,
            cleanup_interval=10,
            max_request_body_size=LARGEST_BODY,
            asyncore_loop_timeout=10,  # only for that cleanup: an answer wakes the loop
            asyncore_use_poll=True,  # select() ends at file descriptor 1024
            ident=None,
        )
        self._server.channel_class = _Channel
        self._server.add_task = self._add_task
        self._thread = threading.Thread(target=self._run, name="http", daemon=True)
        self._thread.start()

    @property
    def port(self) -> int:
        return int(self._server.effective_port)

    def _add_task(self, task: Any) -> None:
        """Queue a request, and start another thread if all are busy."""
        dispatcher = self._server.task_dispatcher
        with self._growing:
            dispatcher.add_task(task)
            with dispatcher.lock:
                running = len(dispatcher.threads)
                waiting = len(dispatcher.queue) - (running - dispatcher.active_count)
            if waiting > 0 and not self._closed:
                dispatcher.set_thread_count(min(THREADS, running + 1))

    def _run(self) -> None:
        try:
            self._server.run()
        except OSError:
            log.exception("the HTTP server stopped")

    def close(self) -> None:
        """Answer all received requests, then release port, connections and threads; takes at most 6 s."""
        if self._closed:
            return
        with self._growing:
            self._closed = True
        if close := getattr(self._app, "close", None):
            close()
        dispatcher = self._server.task_dispatcher
        self._in_loop(self._stop_listening)
        dispatcher.shutdown(timeout=CLOSE_SECONDS)
        wait_until(lambda: not self._unsent(), 1.0, 0.01)
        self._in_loop(lambda: close_all(self._map, ignore_all=True))
        self._thread.join(CLOSE_SECONDS)

    def _stop_listening(self) -> None:
        self._server.accepting = False
        self._server.socket.close()
        self._map.pop(self._server._fileno, None)

    def _unsent(self) -> bool:
        return any(channel.total_outbufs_len for channel in list(self._server.active_channels.values()))

    def _in_loop(self, work: Any) -> None:
        """Run something in the server's own thread, because other threads must not touch its sockets."""
        done = threading.Event()

        def run() -> None:
            try:
                work()
            finally:
                done.set()

        with contextlib.suppress(OSError):
            self._server.trigger.pull_trigger(run)
        done.wait(CLOSE_SECONDS)


def _bound(host: str, port: int) -> socket.socket:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    listening = socket.socket(family, socket.SOCK_STREAM)
    try:
        if sys.platform != "win32":  # on Windows it would let two servers share a port
            listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listening.bind((host, port))
    except OSError:
        listening.close()
        raise
    return listening


def serve(app: WSGIApplication, host: str = "127.0.0.1", port: int = 0) -> HttpServer:
    """Start serving `app`. If `port` is taken, another one is chosen. Raises OSError."""
    try:
        return HttpServer(app, host, port)
    except OSError as error:
        if not port or error.errno not in (errno.EADDRINUSE, errno.EACCES):
            raise
        log.info("port %d is taken, taking another one", port)
        return HttpServer(app, host, 0)


# Answers that are held back for a waiter until something has changed.
#
# A waiter asks every 30 s. What takes minutes on AWS takes a second here, so holding an answer until the change has
# come lets a learner wait that second and not the rest of the 30.

LOOK_SECONDS = 0.25
"""How long a change without a notification can go unnoticed."""
METRICS = re.compile(r"(?:^|\s)m/([A-Za-z0-9,+/-]+)")
WAITER_METRIC = "B"
"""The code for a waiter in the User-Agent of AWS SDKs (botocore's `useragent` module has the list)."""
TOOL = "APN/"
"""The beginning of the User-Agent of Ansible, Terraform and other tools of AWS's partners."""


class Holds:
    """Limits how many answers are held at once. Each occupies a thread of the HTTP server."""

    def __init__(self, most: int = 32) -> None:
        self._places = threading.BoundedSemaphore(most)
        self._closed = threading.Event()

    @contextmanager
    def place(self) -> Iterator[bool]:
        """Take a place; the block learns whether there was one."""
        taken = self._places.acquire(blocking=False)
        try:
            yield taken
        finally:
            if taken:
                self._places.release()

    @property
    def closed(self) -> bool:
        """Whether the region is about to stop, so that no answer may be held any longer."""
        return self._closed.is_set()

    def close(self) -> None:
        """Release every held answer; the last ones within LOOK_SECONDS."""
        self._closed.set()


WAITED_FOR: ContextVar[Holds | None] = ContextVar("waited_for", default=None)
"""Where the answer to the present request may be held; None unless a waiter has sent it."""


@contextmanager
def request_of(user_agent: str, holds: Holds) -> Iterator[None]:
    """Within the block, `hold` answers this client."""
    token = WAITED_FOR.set(holds if is_waiter(user_agent) else None)
    try:
        yield
    finally:
        WAITED_FOR.reset(token)


def is_waiter(user_agent: str) -> bool:
    """Whether the User-Agent belongs to a waiter: it lists the features in use as `m/B,E,b`.

    A tool such as Ansible only sends its name. It waits, too, a minute at a time, and nobody reads its
    answers.
    """
    if user_agent.startswith(TOOL):
        return True
    found = METRICS.search(user_agent)
    return found is not None and WAITER_METRIC in found[1].split(",")


def hold(settled: Callable[[], bool], changed: threading.Condition, seconds: float = 20.0) -> bool:
    """Hold the answer to a waiter until `settled()`, at most `seconds` of real time. Returns `settled()`.

    Whoever changes the data that `settled` reads notifies `changed`. Clients other than waiters get the
    answer at once, and so does a waiter if too many answers are held already: it asks again, as it would on
    AWS. Neither the caller nor `settled` may hold `changed`. The default is below the 60 s after which
    clients stop reading.
    """
    now, holds = settled(), WAITED_FOR.get()
    if now or holds is None:
        return now
    deadline = time.monotonic() + seconds
    with holds.place() as granted:
        if not granted:
            return False
        while not holds.closed and (left := deadline - time.monotonic()) > 0:
            # `settled` reads the state file, whose lock the notifying thread may hold, so it is called
            # without the condition's lock. A notification lost in between costs LOOK_SECONDS.
            with changed:
                changed.wait(min(left, LOOK_SECONDS))
            if settled():
                return True
    return False


# The region's one HTTP port: an AWS client's signature says which service and Region a request is for.

if TYPE_CHECKING:
    from _typeshed.wsgi import StartResponse, WSGIApplication, WSGIEnvironment


V = TypeVar("V")
Refusal = Callable[[AwsError], HttpResponse]
Elsewhere = Callable[[str], "Application | None"]
"""Finds the application of another AWS Region, by its name; None if there is none."""

BOTOCORE_NAMES = {"monitoring": "cloudwatch", "tagging": "resourcegroupstaggingapi"}
"""Services whose signing name differs from botocore's name."""

GLOBAL_SERVICES = {"iam": "us-east-1", "sts": "us-east-1", "s3": "us-east-1"}
"""Services that clients in other Regions may sign for this Region."""


class Fallback(Protocol):
    """Services that the region itself does not implement."""

    def serves(self, service: str) -> bool:
        """Whether it answers for a service, given by botocore's name."""
        ...

    def respond(self, service: str, environ: WSGIEnvironment) -> HttpResponse:
        """Answer a request. Raises AwsError."""


class OnDemand(Mapping[str, V]):
    """Something for each service, which is made when it is first asked for. Safe to share between threads."""

    def __init__(self, services: Collection[str], make: Callable[[str], V]) -> None:
        self._services = services
        self._make = make
        self._made: dict[str, V] = {}

    def __getitem__(self, service: str) -> V:
        if service not in self._made:
            self._made.setdefault(service, self._make(service))
        return self._made[service]

    def __contains__(self, service: object) -> bool:
        return service in self._services

    def __iter__(self) -> Iterator[str]:
        return iter(self._services)

    def __len__(self) -> int:
        return len(self._services)


class Application:
    """The WSGI application. `providers` has the region's own services, by botocore's names.

    `elsewhere` finds the applications of other Regions. If the Region is `down`, its services don't answer.
    """

    def __init__(
        self,
        providers: Mapping[str, object],
        fallback: Fallback,
        lab: WSGIApplication | None,
        *,
        region: str,
        account: str,
        holds: Holds,
        elsewhere: Elsewhere = lambda _region: None,
        down: Callable[[], bool] = lambda: False,
        guests: Guests | None = None,
    ) -> None:
        self._providers = providers
        self._fallback = fallback
        self._lab = lab
        self._region = region
        self._account = account
        self._holds = holds
        self._elsewhere = elsewhere
        self._down = down
        self._gate = Gate(guests or Guests())

    def __call__(self, environ: WSGIEnvironment, start: StartResponse) -> Iterable[bytes]:
        path, head = environ.get("PATH_INFO", ""), environ["REQUEST_METHOD"] == "HEAD"
        for_lab = self._lab is not None and f"{path}/".startswith(LAB)
        request, request_id = read_head(environ), str(uuid.uuid4())
        try:
            self._gate.check(request, environ.get(STRANGER))
        except AwsError as error:
            log.warning("refused %s %s: %s", request.method, request.path, error.message)
            refused = _for_lab(error) if for_lab else self._refused(error, request, request_id)
            return write(refused, start, head=head)
        if for_lab and self._lab is not None:
            return self._lab(environ, start)
        return write(self._respond(environ, request_id), start, head=head)

    def close(self) -> None:
        """Release the answers that are held for waiters; the region is about to stop."""
        self._holds.close()

    def _respond(self, environ: WSGIEnvironment, request_id: str) -> HttpResponse:
        request = read_head(environ)
        style = guess_style(request)
        refuse: Refusal = lambda error: write_error(error, style, request_id)  # noqa: E731
        try:
            scope = read_scope(request)
            service = BOTOCORE_NAMES.get(scope.service, scope.service)
            refuse = self._refusal(service, style, request_id)
            own = service in self._providers
            if not own and not self._fallback.serves(service):
                raise not_implemented(f"The service {scope.service}")
            if scope.region not in ("", self._region, GLOBAL_SERVICES.get(service)):
                return self._there(scope.region)._respond(environ, request_id)
            if self._down():
                raise no_answer(self._region)
            if own:
                return self._own(service, request, environ, request_id)
            return self._fallback.respond(service, environ)
        except AwsError as error:
            return refuse(error)
        except Exception as error:
            log.exception("request %s failed: %s %s", request_id, request.method, request.path)
            return refuse(internal_failure("the request", error))

    def _refused(self, error: AwsError, request: HttpRequest, request_id: str) -> HttpResponse:
        """The error for a client that is not let in, in the format of the service that it called."""
        style = guess_style(request)
        with suppress(AwsError):
            service = read_scope(request).service
            return self._refusal(BOTOCORE_NAMES.get(service, service), style, request_id)(error)
        return write_error(error, style, request_id)

    def _refusal(self, service: str, guessed: Style, request_id: str) -> Refusal:
        """The error format of a service's clients."""
        if service in self._providers:
            codec = codec_for(service, guessed)
            return lambda error: codec.error(error, request_id)
        # Forms and XML can't be told apart here; the other protocols are recognized by their headers.
        known = protocol_of(service) if guessed is Style.QUERY else None
        style = Style(known) if known in set(Style) else guessed
        return lambda error: write_error(error, style, request_id)

    def _there(self, region: str) -> Application:
        """The application of another Region. Raises AwsError if the lab can't have that Region."""
        found = self._elsewhere(region)
        if found is None:
            raise AwsError(
                "SignatureDoesNotMatch",
                f"Credential should be scoped to a valid Region, not '{region}'. This lab is in {self._region}: "
                "ask for that Region (--region, region_name, AWS_REGION), or for another one that has RDS.",
                403,
            )
        return found

    def _own(
        self, service: str, head: HttpRequest, environ: WSGIEnvironment, request_id: str
    ) -> HttpResponse:
        codec = codec_for(service, guess_style(head))
        request = replace(head, body=read_body(environ, codec.body_limit))
        operation = codec.operation(request)
        try:
            with request_of(request.header("user-agent"), self._holds):
                return answer(codec, self._providers[service], operation, request, request_id)
        except AwsError:
            raise
        except Exception as error:
            log.exception("request %s failed: %s of %s", request_id, operation.name, service)
            raise internal_failure(operation.name, error) from error


def _for_lab(error: AwsError) -> HttpResponse:
    body = json.dumps({"error": error.message}).encode()
    return HttpResponse(error.status, body, {"Content-Type": "application/json"})
