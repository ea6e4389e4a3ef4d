"""What the region offers, as choices for forms: versions, instance classes, zones and parameter groups."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import count

from aurora_lab.console.aws import Aws
from aurora_lab.console.databases import SERVERLESS_CLASS
from aurora_lab.console.fields import Choice, choices
from aurora_lab.console.steps import Document

CLASS_GROUPS = {"t": "Burstable", "m": "Standard", "r": "Memory optimized", "x": "Memory optimized"}
"""The group of an instance class, by the first letter of its family."""
SMALL_SIZES = ("micro", "small", "medium", "large")


@dataclass(frozen=True, slots=True)
class ParameterGroupApi:
    """The names that differ between the APIs for DB cluster parameter groups and for DB parameter groups."""

    label: str
    noun: str
    """As in `create_NOUN_group` and `describe_NOUNs`."""
    structure: str

    @property
    def name_param(self) -> str:
        return f"{self.structure}Name"

    def read_groups(self, aws: Aws, **params: str) -> list[Document]:
        return aws.read_all("rds", f"describe_{self.noun}_groups", **params)

    def read_parameters(self, aws: Aws, name: str) -> list[Document]:
        return aws.read_all("rds", f"describe_{self.noun}s", **{self.name_param: name})


PARAMETER_GROUP_APIS = {
    "cluster": ParameterGroupApi(
        "DB cluster parameter group", "db_cluster_parameter", "DBClusterParameterGroup"
    ),
    "instance": ParameterGroupApi("DB parameter group", "db_parameter", "DBParameterGroup"),
}


def engine_versions(aws: Aws, engine: str, *, only_default: bool = False) -> list[Document]:
    return aws.read_catalog("describe_db_engine_versions", Engine=engine, DefaultOnly=only_default)


def default_version(aws: Aws, engine: str) -> str:
    return str(engine_versions(aws, engine, only_default=True)[0]["EngineVersion"])


def describe_version(aws: Aws, engine: str, version: str) -> Document:
    """Describe a version. One that the region no longer offers is described by the default version."""
    versions = {item["EngineVersion"]: item for item in engine_versions(aws, engine)}
    if version in versions:
        return versions[version]
    # An older minor version is described only by name.
    named = aws.read_all("rds", "describe_db_engine_versions", Engine=engine, EngineVersion=version)
    return named[0] if named else versions[default_version(aws, engine)]


def class_choices(aws: Aws, engine: str, *, with_serverless: bool = False) -> list[Choice]:
    names = {option["DBInstanceClass"] for option in _orderable_options(aws, engine)}
    provisioned = [
        Choice(name, name, group=CLASS_GROUPS.get(name[len("db.")], "Other"))
        for name in sorted(names - {SERVERLESS_CLASS}, key=_class_order)
    ]
    if with_serverless and SERVERLESS_CLASS in names:
        return [Choice(SERVERLESS_CLASS, "Serverless v2", group="Serverless"), *provisioned]
    return provisioned


def availability_zones(aws: Aws, engine: str) -> list[str]:
    return [zone["Name"] for zone in _orderable_options(aws, engine)[0]["AvailabilityZones"]]


def parameter_group_choices(aws: Aws, kind: str, family: str) -> list[Choice]:
    """Return the family's groups, the default first. The API lists a default group only once it has been used."""
    api = PARAMETER_GROUP_APIS[kind]
    names = [
        group[api.name_param] for group in api.read_groups(aws) if group["DBParameterGroupFamily"] == family
    ]
    return choices(*dict.fromkeys([f"default.{family}", *names]))


def unused_name(prefix: str, taken: Iterable[str]) -> str:
    """Return the first of PREFIX-1, PREFIX-2 and so on that is not taken."""
    taken = set(taken)
    return next(name for number in count(1) if (name := f"{prefix}-{number}") not in taken)


def _orderable_options(aws: Aws, engine: str) -> list[Document]:
    version = default_version(aws, engine)
    return aws.read_catalog("describe_orderable_db_instance_options", Engine=engine, EngineVersion=version)


def _class_order(name: str) -> tuple[str, str, int]:
    _, family, size = name.split(".", 2)
    if size in SMALL_SIZES:
        rank = SMALL_SIZES.index(size) - len(SMALL_SIZES)
    else:
        rank = int(match[0]) if (match := re.match(r"\d+", size)) else 1
    return CLASS_GROUPS.get(family[0], "Other"), family, rank
