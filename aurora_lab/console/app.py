"""The console's Flask application."""

from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from flask import Flask, g, redirect, render_template, request, url_for
from flask.typing import ResponseReturnValue
from jinja2 import StrictUndefined
from markupsafe import Markup, escape
from werkzeug.exceptions import HTTPException
from werkzeug.routing import BaseConverter

from aurora_lab.common.home import DEFAULT_REGION, RegionInfo
from aurora_lab.console import context
from aurora_lab.console.aws import aws_regions
from aurora_lab.console.databases import ENGINE_NAMES
from aurora_lab.console.errors import ConsoleError, NotFoundError, RegionUnavailableError
from aurora_lab.console.host import Host, NavEntry
from aurora_lab.console.pages import databases, details, forms, lists, logs, query
from aurora_lab.console.security import install_guards
from aurora_lab.emulator.client.client import RegionError

MAX_REQUEST_BYTES = 1 << 20
NAVIGATION = (
    NavEntry("Databases", "databases.index"),
    NavEntry("Query editor", "query.editor"),
    NavEntry("Snapshots", "lists.snapshots"),
    NavEntry("Automated backups", "lists.automated_backups"),
    NavEntry("Proxies", "lists.proxies"),
    NavEntry("Subnet groups", "lists.subnet_groups"),
    NavEntry("Parameter groups", "lists.parameter_groups"),
    NavEntry("Events", "lists.events"),
    NavEntry("Code history", "lists.code_history"),
)
KIND_SEGMENTS = {"global": "global-databases", "cluster": "clusters", "instance": "instances"}


class _KindConverter(BaseConverter):
    """Converts between a kind of database and its segment of a URL."""

    regex = f"(?:{'|'.join(KIND_SEGMENTS.values())})"

    def to_python(self, value: str) -> str:
        return next(kind for kind, segment in KIND_SEGMENTS.items() if segment == value)

    def to_url(self, value: str) -> str:
        return KIND_SEGMENTS[value]


def create_app(find_region: Callable[[], RegionInfo | None], host: Host) -> Flask:
    """Return the console as a WSGI application, which works under any `SCRIPT_NAME`.

    `find_region` is called for each request, because the region may restart. `Home.info` is such a function.
    """
    app = Flask(__name__)
    app.config[context.FIND_REGION_KEY] = find_region
    app.config["MAX_CONTENT_LENGTH"] = app.config["MAX_FORM_MEMORY_SIZE"] = MAX_REQUEST_BYTES
    app.url_map.converters["kind"] = _KindConverter
    _configure_templates(app, host)
    install_guards(app, host)
    _route_regions(app)
    for page in (databases, details, forms, lists, logs, query):
        app.register_blueprint(page.blueprint, url_prefix="/<region>")
    app.register_error_handler(ConsoleError, _show_error)
    app.register_error_handler(HTTPException, _show_error)
    app.register_error_handler(RegionError, lambda error: _show_error(RegionUnavailableError(str(error))))
    return app


def _configure_templates(app: Flask, host: Host) -> None:
    app.jinja_options = {"trim_blocks": True, "lstrip_blocks": True, "undefined": StrictUndefined}
    app.jinja_env.filters["cell"] = _format_cell
    app.jinja_env.globals.update(
        host=host,
        navigation=(NAVIGATION[0], *host.navigation, *NAVIGATION[1:]),
        aws_regions=aws_regions,
        engine_names=ENGINE_NAMES,
        action_url=context.action_url,
        database_url=context.database_url,
    )


def _route_regions(app: Flask) -> None:
    """Move the `<region>` of each rule into `g.region`, and let `url_for` put it back."""

    def first_region() -> str:
        info = app.config[context.FIND_REGION_KEY]()
        return str(info.region) if info is not None else DEFAULT_REGION

    @app.url_value_preprocessor
    def take_region(_endpoint: str | None, values: dict[str, Any] | None) -> None:
        g.region = (values or {}).pop("region", None) or first_region()

    @app.url_defaults
    def add_region(endpoint: str, values: dict[str, Any]) -> None:
        if "region" not in values and app.url_map.is_endpoint_expecting(endpoint, "region"):
            values["region"] = g.region

    @app.before_request
    def require_known_region() -> None:
        if g.region not in aws_regions():
            name, g.region = g.region, first_region()
            raise NotFoundError(f"AWS has no Region {name}.")

    @app.get("/")
    @app.get("/<region>/")
    def start() -> ResponseReturnValue:
        return redirect(url_for("databases.index"))


def _show_error(error: ConsoleError | HTTPException) -> ResponseReturnValue:
    if isinstance(error, ConsoleError):
        status = error.status
        message = str(error)
    elif error.code == 413:
        status = 413
        message = f"The form is too large: the limit is {MAX_REQUEST_BYTES >> 20} MB."
    else:
        status = error.code or 500
        message = error.description or error.name
    titles = {404: "Not found", 503: "The region is not available"}
    title = titles.get(status, "That didn't work")
    is_temporary = status == 503 and request.method == "GET"
    return render_template("error.html", title=title, message=message, is_temporary=is_temporary), status


def _format_cell(value: object) -> Markup:
    """Return a value as HTML. The page's script converts times to the browser's time zone."""
    if isinstance(value, datetime):
        time = value.astimezone(UTC)
        return Markup('<time datetime="{}">{}</time>').format(
            time.isoformat(), f"{time:%Y-%m-%d %H:%M:%S} UTC"
        )
    if isinstance(value, bool):
        return escape("Yes" if value else "No")
    return escape("–" if value in (None, "") else value)
