"""The console as JupyterLab hosts it: with the live map, and with a script for the panel. See console_server.py."""

from pathlib import Path
from urllib.parse import quote

import flask
from flask.typing import ResponseReturnValue

from aurora_lab.common.home import Home
from aurora_lab.console.app import create_app
from aurora_lab.console.host import Host
from aurora_lab.course.views.console_map import MAP_NAV_ENTRY, add_map_page

SCRIPT = Path(__file__).with_name("static") / "console_host.js"
SCRIPT_PATH = f"host/{SCRIPT.name}"


def create_jupyter_console(home: Home, secret: bytes) -> flask.Flask:
    """Return the console's application. It admits every request, so the Jupyter server must authenticate them."""
    host = Host(lambda _request: None, navigation=[MAP_NAV_ENTRY], scripts=[SCRIPT_PATH], secret=secret.hex())
    app = create_app(home.info, host)
    add_map_page(app, home)

    @app.get(f"/{SCRIPT_PATH}")
    def send_script() -> ResponseReturnValue:
        return flask.send_file(SCRIPT)

    @app.get("/host/open/<page>")
    def open_page(page: str) -> ResponseReturnValue:
        """For `lab.console(page)`, whose front end doesn't know the first Region's name."""
        return flask.redirect(f"{flask.request.script_root}/{flask.g.region}/{quote(page)}")

    return app
