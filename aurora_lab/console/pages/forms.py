"""Shows, refreshes and submits the form of any action."""

from flask import Blueprint, render_template, request, url_for
from flask.typing import ResponseReturnValue

from aurora_lab.console.actions.base import Target
from aurora_lab.console.actions.registry import ACTIONS
from aurora_lab.console.aws import Aws
from aurora_lab.console.code import Code, render_code
from aurora_lab.console.context import current_aws
from aurora_lab.console.errors import ApiError, ConsoleError, NotFoundError
from aurora_lab.console.forms import Form

STEP_FIELD = "_step"
"""`refresh` after a choice or Back, `review` for the summary, and `submit` to make the calls."""
SECTIONS = {
    "query": "query.editor",
    "restore-snapshot": "lists.snapshots",
    "delete-snapshot": "lists.snapshots",
    "delete-backup": "lists.automated_backups",
    "delete-proxy": "lists.proxies",
    "delete-subnet-group": "lists.subnet_groups",
    "create-parameter-group": "lists.parameter_groups",
    "delete-parameter-group": "lists.parameter_groups",
    "edit-parameter": "lists.parameter_groups",
}
"""The entry of the navigation that an action belongs to, unless that is Databases."""

blueprint = Blueprint("forms", __name__)


@blueprint.route("/actions/<action>", methods=["GET", "POST"])
def action(action: str) -> ResponseReturnValue:
    if action not in ACTIONS:
        raise NotFoundError(f"The console has no action {action}.")
    step = request.form.get(STEP_FIELD, "submit") if request.method == "POST" else "refresh"
    aws = current_aws()
    form = Form(request.form, is_refresh=step == "refresh")
    submit = ACTIONS[action](form, aws, Target(aws, request.args))
    section = SECTIONS.get(action, "databases.index")
    page = {
        "title": form.title,
        "action": action,
        "form": form,
        "is_review": False,
        "error": None,
        "code": None,
        "section_endpoint": section,
        "cancel_url": url_for("databases.index" if action == "query" else section),
    }
    if step == "refresh":
        return render_template("form.html", **page)
    try:
        form.validate()
        page["is_review"] = form.summary is not None
        if step != "submit":
            return render_template("form.html", **page)
        outcome = submit()
    except ConsoleError as error:
        if isinstance(error, ApiError):
            form.attach(error)
        return render_template("form.html", **page | {"error": error, "code": recorded_code(aws)}), 422
    title = form.title.removesuffix("?")  # a confirmation's heading is a question, but the action is done now
    return render_template(
        "result.html", title=title, action=action, outcome=outcome, code=recorded_code(aws)
    )


def recorded_code(aws: Aws) -> Code | None:
    return render_code(aws.steps, aws.connection.info.region) if aws.steps else None
