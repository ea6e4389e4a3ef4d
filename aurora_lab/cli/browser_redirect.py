"""Opens an address that contains a token. Other users can read a browser's command line, so the token isn't on it."""

import threading
import webbrowser
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from aurora_lab.common.browser import is_browser_sandboxed
from aurora_lab.common.html_text import markup
from aurora_lab.common.threads import start_daemon
from aurora_lab.emulator.endpoints.peers import unauthorized_peer_uid

REDIRECT_SECONDS = 60.0
"""How long a browser may take to start."""


def open_in_browser(address: str, page: Path) -> None:
    """Redirect the browser to `address` through the private file `page`. This may block until the browser exits.

    A sandboxed browser can't read the file. It gets the redirect from a port that answers only this user.
    """
    if not is_browser_sandboxed():
        page.touch(mode=0o600)
        page.write_text(markup(t'<meta http-equiv="refresh" content="0; url={address}">\n'))
        webbrowser.open(page.as_uri())
        return
    redirected = threading.Event()

    class Redirect(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if unauthorized_peer_uid(self.connection) is not None:
                self.send_error(HTTPStatus.FORBIDDEN, "Open the address that aurora-lab has printed")
                return
            self.send_response(HTTPStatus.FOUND)
            self.send_header("Location", address)
            self.end_headers()
            redirected.set()

        def log_message(self, *_: object) -> None:
            """Keep requests off the learner's terminal."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Redirect) as server:
        start_daemon(server.serve_forever)
        try:
            if webbrowser.open(f"http://127.0.0.1:{server.server_port}/"):
                redirected.wait(REDIRECT_SECONDS)
        finally:
            server.shutdown()
