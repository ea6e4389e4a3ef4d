"""Keeps out other origins: a CSRF token for every change, and headers that isolate each response."""

import hashlib
import hmac

from flask import Flask, Request, request
from werkzeug.wrappers import Response

from aurora_lab.console.host import Host

CONTENT_SECURITY_POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "
    "frame-src 'self'; form-action 'self'; frame-ancestors 'self'; base-uri 'none'"
)
SECURITY_HEADERS = {
    "Content-Security-Policy": CONTENT_SECURITY_POLICY,
    "Cross-Origin-Resource-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "SAMEORIGIN",
    "Referrer-Policy": "same-origin",
    "Cache-Control": "no-store",
}
CSRF_FIELD = "_csrf"
SAFE_METHODS = ("GET", "HEAD")


def install_guards(app: Flask, host: Host) -> None:
    """Make every request of `app` pass the host's authentication and the checks against other origins."""
    csrf_token = hmac.new(host.secret.encode(), b"console csrf", hashlib.sha256).hexdigest()
    app.jinja_env.globals["csrf_token"] = csrf_token

    @app.before_request
    def guard() -> Response | None:
        if (refusal := host.authenticate(request)) is not None:
            return refusal
        if _is_from_other_origin(request):
            return refuse("The console doesn't accept requests from other web pages.")
        if request.method not in SAFE_METHODS and not is_equal(request.form.get(CSRF_FIELD, ""), csrf_token):
            return refuse("This form has expired, or came from another web page. Reload the page.")
        return None

    @app.after_request
    def add_headers(response: Response) -> Response:
        for name, value in SECURITY_HEADERS.items():
            response.headers.setdefault(name, value)
        return response


def refuse(message: str) -> Response:
    return Response(f"{message}\n", 403, mimetype="text/plain")


def is_equal(given: str, expected: str) -> bool:
    """Compare secrets in constant time. `compare_digest` alone raises TypeError for non-ASCII strings."""
    return hmac.compare_digest(given.encode(errors="replace"), expected.encode())


def _is_from_other_origin(request: Request) -> bool:
    """Return whether another origin sent the request, other than by a link that the user follows.

    Browsers send cookies to every port of a host, so a page on another port (`same-site`) counts as another origin.
    """
    if request.headers.get("Sec-Fetch-Site", "none") in ("none", "same-origin"):
        return False
    return request.method not in SAFE_METHODS or request.headers.get("Sec-Fetch-Dest") != "document"
