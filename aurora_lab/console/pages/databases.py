"""The page Databases."""

from flask import Blueprint, render_template, request

from aurora_lab.console.actions.registry import build_menu
from aurora_lab.console.aws import Aws
from aurora_lab.console.context import current_aws, matches_filter
from aurora_lab.console.databases import Database, load_databases, walk
from aurora_lab.console.steps import Document

blueprint = Blueprint("databases", __name__)


@blueprint.get("/databases")
def index() -> str:
    aws = current_aws()
    roots = load_databases(aws)
    # A match is shown with its relatives, because a role means little without them.
    rows = list(walk(filter(_has_match, roots)))
    key = request.args.get("selected")
    selected = next((row for row in rows if key and row.key in (key, f"{key}:{aws.region}")), None)
    return render_template(
        "databases.html",
        title="Databases",
        is_empty=not roots,
        rows=rows,
        selected=selected,
        menu=build_menu(selected) if selected else [],
        maintenance=maintenance_labels(aws),
    )


def read_maintenance(aws: Aws) -> dict[str, list[Document]]:
    """Return the pending maintenance actions by the ARN of their resource."""
    pending = aws.read_all("rds", "describe_pending_maintenance_actions")
    return {item["ResourceIdentifier"]: item["PendingMaintenanceActionDetails"] for item in pending}


def maintenance_labels(aws: Aws) -> dict[str, str]:
    return {arn: maintenance_label(actions[0]) for arn, actions in read_maintenance(aws).items() if actions}


def maintenance_label(action: Document) -> str:
    labels = {"immediate": "in progress", "next-maintenance": "next window"}
    return labels.get(
        action.get("OptInStatus", ""), "required" if "ForcedApplyDate" in action else "available"
    )


def _has_match(root: Database) -> bool:
    return any(matches_filter(row.identifier, row.status, row.role, row.engine) for row in walk([root]))
