"""Serves one Jupyter Server extension from the test's process, without the rest of the server."""

import asyncio
import json
from collections.abc import Coroutine
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

from jupyter_server.auth import Authorizer, IdentityProvider
from tornado import httpclient, httpserver, testing, web

BASE_URL = "/user/ann/"
TOKEN = "secret"


def run_async(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Run a coroutine in another thread, because this one may have Playwright's event loop."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(asyncio.run, coroutine).result()


class ExtensionServer:
    def __init__(self, extension: ModuleType, workspace: Path, *permissions: tuple[str, str]) -> None:
        """The user has only `permissions`, each an action and a resource."""

        class Permissions(Authorizer):
            def is_authorized(self, _handler: Any, _user: Any, action: str, resource: str) -> bool:
                return (action, resource) in permissions

        self.web_app = web.Application(
            base_url=BASE_URL,
            identity_provider=IdentityProvider(token=TOKEN),
            authorizer=Permissions(),
            cookie_secret=b"cookie secret",
            contents_manager=SimpleNamespace(root_dir=str(workspace)),
            login_url="/login",
            allow_unauthenticated_access=True,
        )
        extension._load_jupyter_server_extension(self)

    def request(self, route: str, body: object = None, **headers: str) -> httpclient.HTTPResponse:
        """Send a GET request, or POST `body` as JSON."""

        async def fetch() -> httpclient.HTTPResponse:
            listener, port = testing.bind_unused_port()
            server = httpserver.HTTPServer(self.web_app)
            server.add_socket(listener)
            try:
                with closing(httpclient.AsyncHTTPClient(force_instance=True)) as client:
                    return await client.fetch(
                        f"http://127.0.0.1:{port}{BASE_URL}aurora-lab/{route}",
                        method="GET" if body is None else "POST",
                        body=None if body is None else json.dumps(body),
                        headers={"Authorization": f"token {TOKEN}"}
                        | {name.replace("_", "-"): value for name, value in headers.items()},
                        raise_error=False,
                        follow_redirects=False,
                        request_timeout=0,
                    )
            finally:
                server.stop()
                await server.close_all_connections()

        return run_async(fetch())

    def call(self, route: str, body: object = None, **headers: str) -> tuple[int, Any]:
        """Return the status and the JSON of a response."""
        response = self.request(route, body, **headers)
        return response.code, json.loads(response.body)
