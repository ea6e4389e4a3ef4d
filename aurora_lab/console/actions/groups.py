"""Actions on parameter groups and subnet groups."""

from flask import url_for

from aurora_lab.console import catalog
from aurora_lab.console.actions.base import Outcome, Submit, Target
from aurora_lab.console.aws import Aws
from aurora_lab.console.catalog import PARAMETER_GROUP_APIS, ParameterGroupApi
from aurora_lab.console.databases import ENGINE_NAMES, POSTGRESQL, load_databases, walk
from aurora_lab.console.errors import NotFoundError
from aurora_lab.console.fields import Choice, Radio, Select, Text, choices
from aurora_lab.console.forms import Form


def create_parameter_group(form: Form, aws: Aws, _target: Target) -> Submit:
    description = (
        "A default group can't be changed. To change a parameter, create a group and attach it with Modify."
    )
    form.heading("Create parameter group", "Create", description)
    name = form.add(Text("name", "Parameter group name"))
    text = form.add(Text("description", "Description"))
    engine = form.add(Select("engine", "Engine type", [Choice(*item) for item in ENGINE_NAMES.items()]))
    families = dict.fromkeys(
        version["DBParameterGroupFamily"] for version in catalog.engine_versions(aws, engine)
    )
    default = catalog.engine_versions(aws, engine, only_default=True)[0]["DBParameterGroupFamily"]
    family = form.add(Select("family", "Parameter group family", choices(*families), default))
    kinds = [
        Choice("cluster", PARAMETER_GROUP_APIS["cluster"].label, "For all instances of a cluster."),
        Choice("instance", PARAMETER_GROUP_APIS["instance"].label, "For single instances."),
    ]
    kind = form.add(Radio("kind", "Type", kinds[1:] if engine == POSTGRESQL else kinds))

    def submit() -> Outcome:
        api = PARAMETER_GROUP_APIS[kind]
        params = {api.name_param: name, "DBParameterGroupFamily": family, "Description": text}
        aws.call("rds", f"create_{api.noun}_group", **params)
        return Outcome(f"Created the parameter group {name.lower()}.", _group_url(kind, name.lower()))

    return submit


def delete_parameter_group(form: Form, aws: Aws, target: Target) -> Submit:
    api = _find_api(target)
    name = target.name("group")
    form.deletion_heading(name, "A parameter group can be deleted if no database uses it.")

    def submit() -> Outcome:
        aws.call("rds", f"delete_{api.noun}_group", **{api.name_param: name})
        return Outcome(f"Deleted the parameter group {name}.", url_for("lists.parameter_groups"))

    return submit


def edit_parameter(form: Form, aws: Aws, target: Target) -> Submit:
    api = _find_api(target)
    group = target.name("group")
    name = target.name("parameter")
    parameter = next(
        (item for item in api.read_parameters(aws, group) if item["ParameterName"] == name), None
    )
    if parameter is None:
        raise NotFoundError(f"The parameter group {group} has no parameter {name}.")
    form.heading(f"Edit {name}", "Save changes", parameter.get("Description", ""))
    hint = f"Allowed values: {parameter['AllowedValues']}. " if parameter.get("AllowedValues") else ""
    hint += "To reset it to the default, clear the field."
    value = form.add(Text("value", "Value", parameter.get("ParameterValue", ""), help=hint))
    # The API lets you choose the method for a dynamic parameter. The console doesn't.
    if parameter["ApplyType"] == "dynamic":
        method = "immediate"
        effect = "This parameter is dynamic: instances that use this group get it at once."
        if waiting := ", ".join(
            database.identifier
            for database in walk(load_databases(aws))
            if database.parameter_statuses.get((target.name("kind"), group)) == "pending-reboot"
        ):
            # The API doesn't say whether they wait for the group itself, or only for a static parameter.
            effect = (
                "This parameter is dynamic, but a newly attached group takes effect only after a reboot. "
                f"Pending a reboot: {waiting}."
            )
    else:
        method = "pending-reboot"
        effect = "This parameter is static: it takes effect at each instance's next reboot."
    form.note(effect)

    def submit() -> Outcome:
        change = {
            "ParameterName": name,
            **({"ParameterValue": value} if value else {}),
            "ApplyMethod": method,
        }
        operation = f"{'modify' if value else 'reset'}_{api.noun}_group"
        aws.call("rds", operation, **{api.name_param: group}, Parameters=[change])
        return Outcome(
            f"{'Saved' if value else 'Reset'} {name}. {effect}", _group_url(target.name("kind"), group)
        )

    return submit


def delete_subnet_group(form: Form, aws: Aws, target: Target) -> Submit:
    name = target.name("group")
    form.deletion_heading(name, "A subnet group can be deleted if no database uses it.")

    def submit() -> Outcome:
        aws.call("rds", "delete_db_subnet_group", DBSubnetGroupName=name)
        return Outcome(f"Deleted the subnet group {name}.", url_for("lists.subnet_groups"))

    return submit


def _find_api(target: Target) -> ParameterGroupApi:
    if (api := PARAMETER_GROUP_APIS.get(target.name("kind"))) is None:
        raise NotFoundError("A parameter group's kind is either cluster or instance.")
    return api


def _group_url(kind: str, name: str) -> str:
    return url_for("lists.parameters", kind=kind, name=name)
