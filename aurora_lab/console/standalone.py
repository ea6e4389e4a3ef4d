"""Hosts the console by itself, on a loopback port, behind a token."""

import logging
import re
from collections.abc import Iterator
from contextlib import closing, contextmanager
from urllib.parse import quote, urlencode

from flask import Flask, Request
from werkzeug.utils import redirect
from werkzeug.wrappers import Response

from aurora_lab.console.security import is_equal, refuse
from aurora_lab.emulator.controlplane.api.access_control import UNAUTHORIZED_UID_KEY
from aurora_lab.emulator.controlplane.api.server import HttpServer

LOOPBACK_HOST_PATTERN = re.compile(r"(?:127\.0\.0\.1|localhost|\[::1\])(?::(\d+))?")


class TokenAuthenticator:
    """Admits the browser that has opened a URL with `?token=`, which it exchanges for a cookie."""

    def __init__(self, token: str) -> None:
        self._token = token

    def __call__(self, request: Request) -> Response | None:
        # Cookies go to every port of a host, so another user's server could have received this one.
        if request.environ.get(UNAUTHORIZED_UID_KEY) is not None:
            return refuse("This console belongs to another user of this machine.")
        match = LOOPBACK_HOST_PATTERN.fullmatch(request.headers.get("Host", "").lower())
        if match is None:  # DNS rebinding: a web page can point its own name at this machine
            return refuse("The console answers only at 127.0.0.1 and localhost.")
        cookie_name = f"aurora-console-{match[1] or 80}"
        if request.method == "GET" and is_equal(request.args.get("token", ""), self._token):
            query = urlencode([item for item in request.args.items(multi=True) if item[0] != "token"])
            response = redirect(quote(request.script_root + request.path) + (f"?{query}" if query else ""))
            response.set_cookie(cookie_name, self._token, httponly=True, samesite="Lax")
            return response
        if is_equal(request.cookies.get(cookie_name, ""), self._token):
            return None
        return refuse("Open the address that `aurora-lab console` has printed, including its token.")


@contextmanager
def serve(app: Flask, port: int = 0) -> Iterator[str]:
    """Serve `app` in background threads, and yield its URL. Port 0 selects a free one. Raise OSError."""
    # The server starts threads on demand, and waitress warns about each request that arrives before its thread.
    logging.getLogger("waitress.queue").setLevel(logging.ERROR)
    with closing(HttpServer(app, "127.0.0.1", port)) as server:
        yield f"http://127.0.0.1:{server.port}"
