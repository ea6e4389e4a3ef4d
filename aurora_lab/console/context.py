"""What the views share during a request."""

from flask import current_app, g, request, url_for

from aurora_lab.common.home import RegionInfo
from aurora_lab.console.aws import NOT_RUNNING_MESSAGE, Aws, Connection
from aurora_lab.console.databases import Database
from aurora_lab.console.errors import RegionUnavailableError

FIND_REGION_KEY = "AURORA_FIND_REGION"
CONNECTION_KEY = "aurora_connection"


def current_connection() -> Connection:
    """Return the clients for the running region, which has another port after a restart."""
    info: RegionInfo | None = current_app.config[FIND_REGION_KEY]()
    if info is None:
        raise RegionUnavailableError(NOT_RUNNING_MESSAGE)
    connection: Connection | None = current_app.extensions.get(CONNECTION_KEY)
    if connection is None or connection.info != info:
        connection = current_app.extensions[CONNECTION_KEY] = Connection(info)
    return connection


def current_aws() -> Aws:
    """Return the API of the Region in the request's URL, with an empty record."""
    return Aws(current_connection(), g.region)


def matches_filter(*values: str) -> bool:
    """Return whether one of the values contains the text of the page's filter."""
    text = request.args.get("q", "").strip().lower()
    return any(text in value.lower() for value in values)


def database_url(database: Database, tab: str | None = None) -> str:
    return url_for(
        "details.show", region=database.region, kind=database.kind, identifier=database.identifier, tab=tab
    )


def action_url(name: str, database: Database | None = None, **args: str) -> str:
    if database is not None:
        args |= {"region": database.region, database.kind: database.identifier}
    return url_for("forms.action", action=name, **args)  # type: ignore[arg-type]
