"""The HTTP server: waitress, adapted to report its own errors in AWS's format."""

import contextlib
import errno
import logging
import socket
import threading
import uuid
from typing import Any
lazy from wsgiref.types import WSGIApplication

from waitress.channel import HTTPChannel  # type: ignore[import-untyped]
from waitress.parser import HTTPRequestParser, ParsingError  # type: ignore[import-untyped]
from waitress.server import create_server  # type: ignore[import-untyped]
from waitress.task import ErrorTask, WSGITask  # type: ignore[import-untyped]
from waitress.utilities import InternalServerError  # type: ignore[import-untyped]
from waitress.wasyncore import close_all  # type: ignore[import-untyped]

from aurora_lab.common.timeouts import wait_until
from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.access_control import UNAUTHORIZED_UID_KEY
from aurora_lab.emulator.controlplane.api.codec.error_responses import build_error_response, guess_protocol
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest
from aurora_lab.emulator.controlplane.api.errors import AwsError, disk_full_error
from aurora_lab.emulator.endpoints import peers
from aurora_lab.emulator.endpoints.addresses import create_listener

log = logging.getLogger(__name__)

MAX_THREADS = 48
"""Up to 32 long polls each occupy a thread. Threads are started on demand, since each uses 16 kB."""

MAX_BODY_BYTES = 256 << 20
"""The maximum size of an upload to S3. Bodies above 512 kB are buffered on disk."""

MAX_CONNECTIONS = 1000
IDLE_TIMEOUT_SECONDS = 60
CLOSE_TIMEOUT_SECONDS = 5.0
MAX_COALESCED_BYTES = 64 * 1024

UPLOAD_DISK_FULL = disk_full_error("the upload")
ERRORS_BY_STATUS = {
    413: ("RequestEntityTooLarge", f"The request's body is larger than {MAX_BODY_BYTES} bytes."),
    431: ("RequestHeaderSectionTooLarge", "The request's headers are too large."),
    500: (
        "InternalFailure",
        "The local Aurora region had an internal error in the request. See the region's log.",
    ),
    507: (UPLOAD_DISK_FULL.code, UPLOAD_DISK_FULL.message),
}
"""The AWS error codes for HTTP errors that happen before the application is called."""


class _InsufficientStorageError(InternalServerError):  # type: ignore[misc]
    code = 507
    reason = "Insufficient Storage"


class _Parser(HTTPRequestParser):  # type: ignore[misc]
    """A parser that turns Python's own errors (a malformed header, a full disk) into HTTP error responses."""

    def received(self, data: bytes) -> int:
        try:
            consumed = int(super().received(data))
        except OSError as error:  # long bodies are kept in a file until they are complete
            log.warning("could not buffer a request's body: %s", error)
            self.error = _InsufficientStorageError(str(error))
            self.completed = True
            return len(data)
        if self.completed:
            # After "100 Continue", waitress would wait for a body forever, as for boto3's upload of an empty object.
            self.expect_continue = False
        return consumed

    def parse_header(self, header_plus: bytes) -> None:
        try:
            super().parse_header(header_plus)
        except ValueError as error:  # an invalid address or number
            raise ParsingError(str(error)) from error


class _ErrorTask(ErrorTask):  # type: ignore[misc]
    """Responds to a request that the parser rejected, in a format that AWS clients can read."""

    def execute(self) -> None:
        parser_error = self.request.error
        # An unsupported encoding or HTTP version is the sender's fault, and clients may retry after a 5xx.
        status = 400 if parser_error.code in (501, 505) else parser_error.code
        code, message = ERRORS_BY_STATUS.get(
            status, ("BadRequest", f"The HTTP request is not valid: {parser_error.body}.")
        )
        headers = {name.lower().replace("_", "-"): value for name, value in self.request.headers.items()}
        error = AwsError(code, message, status, sender=status < 500)
        protocol = guess_protocol(HttpRequest("", "/", "", headers))
        response = build_error_response(error, protocol, str(uuid.uuid4()))
        self.status = (
            f"{response.status} {parser_error.reason if status == parser_error.code else 'Bad Request'}"
        )
        self.response_headers.extend(response.headers.items())
        self.set_close_on_finish()
        self.content_length = len(response.body)
        self.write(response.body)


class _Task(WSGITask):  # type: ignore[misc]
    wrote_header: bool

    def get_environment(self) -> Document:
        """Add the peer's user id, if that user is unauthorized."""
        environ: Document = super().get_environment()
        environ[UNAUTHORIZED_UID_KEY] = self.channel.unauthorized_uid
        return environ

    def write(self, data: bytes) -> None:
        """Send a short response in one piece.

        The AWS SDK for Go sometimes closes its connection between a quick response's headers and its body, and then
        repeats the request. Terraform would fail because the resource already exists.
        """
        if (
            self.content_length == len(data) <= MAX_COALESCED_BYTES
            and self.has_body
            and not self.wrote_header
        ):
            self.channel.write_soon(self.build_response_header() + data)
            self.wrote_header = True
            self.content_bytes_written = len(data)
        else:
            super().write(data)


class _Channel(HTTPChannel):  # type: ignore[misc]
    parser_class = _Parser
    error_task_class = _ErrorTask
    task_class = _Task

    def __init__(self, server: Any, connection: socket.socket, *args: Any, **kwargs: Any) -> None:
        # The peer's user can be identified only while the connection is open.
        self.unauthorized_uid = peers.unauthorized_peer_uid(connection, allow_servers=False)
        super().__init__(server, connection, *args, **kwargs)

    def close(self) -> None:
        """Also close the temporary file of a large response, which waitress leaves open when the server stops."""
        self.handle_close()

    def check_client_disconnected(self) -> bool:
        """Return whether the client disconnected during its request. `waitress.client_disconnected` calls this.

        waitress's own version only works if the server keeps reading from the socket during a request. With that
        setting, waitress would drop the responses to clients that have half-closed their connection.
        """
        try:
            return not self.socket.recv(1, socket.MSG_PEEK)
        except BlockingIOError:
            return False
        except OSError:
            return True


class HttpServer:
    """Serves a WSGI application in background threads until it is closed."""

    def __init__(self, app: WSGIApplication, host: str, port: int) -> None:
        self._app = app
        # Bind the socket here, because waitress would leak its threads if binding failed.
        listener = create_listener(host, port)
        self._socket_map: dict[int, Any] = {}
        self._closed = False
        self._pool_lock = threading.Lock()
        self._server = create_server(
            app,
            map=self._socket_map,
            sockets=[listener],
            threads=1,
            connection_limit=MAX_CONNECTIONS,
            channel_timeout=IDLE_TIMEOUT_SECONDS,
            cleanup_interval=10,
            max_request_body_size=MAX_BODY_BYTES,
            asyncore_loop_timeout=10,  # only the cleanup needs this timeout; a response wakes the loop
            asyncore_use_poll=True,  # select() can't handle file descriptors from 1024 up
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
        with self._pool_lock:
            dispatcher.add_task(task)
            with dispatcher.lock:
                running = len(dispatcher.threads)
                waiting = len(dispatcher.queue) - (running - dispatcher.active_count)
            if waiting > 0 and not self._closed:
                dispatcher.set_thread_count(min(MAX_THREADS, running + 1))

    def _run(self) -> None:
        try:
            self._server.run()
        except OSError:
            log.exception("the HTTP server stopped")

    def close(self) -> None:
        """Finish all received requests, then release the port, connections and threads. Takes at most 6 s."""
        if self._closed:
            return
        with self._pool_lock:
            self._closed = True
        if close := getattr(self._app, "close", None):
            close()
        dispatcher = self._server.task_dispatcher
        self._call_in_loop(self._stop_listening)
        dispatcher.shutdown(timeout=CLOSE_TIMEOUT_SECONDS)
        wait_until(lambda: not self._has_unsent_data(), 1.0, 0.01)
        self._call_in_loop(lambda: close_all(self._socket_map, ignore_all=True))
        self._thread.join(CLOSE_TIMEOUT_SECONDS)

    def _stop_listening(self) -> None:
        self._server.accepting = False
        self._server.socket.close()
        self._socket_map.pop(self._server._fileno, None)

    def _has_unsent_data(self) -> bool:
        return any(channel.total_outbufs_len for channel in list(self._server.active_channels.values()))

    def _call_in_loop(self, function: Any) -> None:
        """Call a function in the server's thread, because other threads must not touch its sockets."""
        done = threading.Event()

        def run() -> None:
            try:
                function()
            finally:
                done.set()

        with contextlib.suppress(OSError):
            self._server.trigger.pull_trigger(run)
        done.wait(CLOSE_TIMEOUT_SECONDS)


def start_http_server(app: WSGIApplication, host: str = "127.0.0.1", port: int = 0) -> HttpServer:
    """Start serving `app`, on another port if `port` is taken. Raise OSError."""
    try:
        return HttpServer(app, host, port)
    except OSError as error:
        if not port or error.errno not in (errno.EADDRINUSE, errno.EACCES):
            raise
        log.info("port %d is in use, choosing another one", port)
        return HttpServer(app, host, 0)
