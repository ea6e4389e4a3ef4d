"""The page of a global database, a cluster or an instance."""

from flask import Blueprint, render_template, request

from aurora_lab.console.actions.network import blocked_reasons
from aurora_lab.console.actions.registry import build_menu
from aurora_lab.console.context import current_aws
from aurora_lab.console.databases import Kind, find_database, walk
from aurora_lab.console.errors import NotFoundError
from aurora_lab.console.pages.charts import load_charts
from aurora_lab.console.pages.databases import maintenance_labels
from aurora_lab.console.pages.tabs import GLOBAL_TABS, TABS, security_group_panels

blueprint = Blueprint("details", __name__)


@blueprint.get("/<kind:kind>/<identifier>")
def show(kind: Kind, identifier: str) -> str:
    aws = current_aws()
    database = find_database(aws, kind, identifier)
    tabs = GLOBAL_TABS if kind == "global" else TABS
    tab = request.args.get("tab") or next(iter(tabs))
    if tab not in tabs:
        raise NotFoundError(f"This page has no tab {tab}.")
    return render_template(
        "details.html",
        title=database.identifier,
        database=database,
        rows=list(walk([database.root])),
        menu=build_menu(database),
        maintenance=maintenance_labels(aws),
        tabs=tabs,
        tab=tab,
        panels=tabs[tab].build(aws, database),
    )


# The page fetches these two parts separately: EC2 takes seconds to load on first use, and the charts take many calls.


@blueprint.get("/<kind:kind>/<identifier>/security-groups")
def security_groups(kind: Kind, identifier: str) -> str:
    aws = current_aws()
    database = find_database(aws, kind, identifier)
    return render_template(
        "part.html", panels=security_group_panels(aws, database), warnings=blocked_reasons(aws, database)
    )


@blueprint.get("/<kind:kind>/<identifier>/charts")
def charts(kind: Kind, identifier: str) -> str:
    aws = current_aws()
    return render_template("charts.html", charts=load_charts(aws, find_database(aws, kind, identifier)))
