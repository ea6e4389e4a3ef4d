"""Runs the class service: `python -m aurora_lab.workshop FOLDER`.

It listens on `$CLASS_LISTEN_ADDRESS`. An empty address stands for all.
"""

import asyncio
import os
import signal
import sys
from http import HTTPStatus
from importlib import import_module
from pathlib import Path
from urllib.parse import urlparse

from tornado.httpserver import HTTPServer
from tornado.web import Application, RequestHandler

MAX_BODY_BYTES = 20_000_000
"""The limit for a notebook. Importing its definition would delay the first response."""
PARENT_POLL_SECONDS = 0.2


class LoadingHandler(RequestHandler):
    """JupyterHub 5 exits unless the service's root responds within ten seconds. Other requests wait for the service."""

    async def prepare(self) -> None:
        if self.request.path in ("/", os.environ["JUPYTERHUB_SERVICE_PREFIX"]):
            self.set_header("Refresh", "1")
            await self.finish("The class service is starting.")
        else:
            await self.settings["loaded"].wait()
            self.redirect(str(self.request.uri), status=HTTPStatus.TEMPORARY_REDIRECT)


async def serve(folder: str, address: str) -> None:
    hub_pid = os.getppid()
    prefix = os.environ["JUPYTERHUB_SERVICE_PREFIX"]
    loaded = asyncio.Event()
    routes = [
        ("/", LoadingHandler),
        (r"/[^/\\].*", LoadingHandler),
    ]  # A redirect to `//host` would leave the hub.
    loading = Application([*routes], loaded=loaded, log_function=lambda _handler: None)
    server = HTTPServer(loading, max_body_size=MAX_BODY_BYTES)
    server.listen(urlparse(os.environ["JUPYTERHUB_SERVICE_URL"]).port or 80, address, backlog=1024)
    service = await asyncio.to_thread(import_module, "aurora_lab.workshop.service")
    server.request_callback = await service.start(Path(folder), prefix)
    loaded.set()
    # A hub that is killed can't stop its service, whose port the next hub needs.
    while os.getppid() == hub_pid:
        await asyncio.sleep(PARENT_POLL_SECONDS)


if __name__ == "__main__":
    # The hub stops its services with SIGINT. There is nothing to save, and Python would print a traceback.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    asyncio.run(serve(sys.argv[1], os.environ["CLASS_LISTEN_ADDRESS"]))
