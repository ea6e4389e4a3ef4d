"""A stub of the hub's token check, with which `aurora-lab bench` runs the class service by itself."""

from __future__ import annotations

from tornado import httpserver, web


class _TokenHandler(web.RequestHandler):
    """Takes a token for its user's name."""

    def get(self) -> None:
        name = self.request.headers["Authorization"].removeprefix("token ")
        self.write({"name": name, "admin": name == "teacher", "scopes": [f"users:activity!user={name}"]})


def create_stub_hub() -> httpserver.HTTPServer:
    return httpserver.HTTPServer(web.Application([("/user", _TokenHandler)]))
