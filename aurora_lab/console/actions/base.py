"""What an action is: a function that builds its form, and returns the function that makes the calls."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from botocore import xform_name
from flask import url_for

from aurora_lab.console.aws import Aws
from aurora_lab.console.databases import KINDS, Database, find_database
from aurora_lab.console.errors import NotFoundError
from aurora_lab.console.fields import Text
from aurora_lab.console.forms import Form

DELETE_CONFIRMATION = "delete me"


def databases_url() -> str:
    return url_for("databases.index")


@dataclass(frozen=True, slots=True)
class Outcome:
    message: str
    """For the banner."""
    next_url: str = field(default_factory=databases_url)
    credentials: Mapping[str, str] = field(default_factory=dict)
    """A generated login, which is shown this one time."""


@dataclass(frozen=True, slots=True)
class Target:
    """What the action applies to, from the query string: `?cluster=ID`, `?instance=ID`, `?snapshot=ID` and so on."""

    aws: Aws
    args: Mapping[str, str]

    def name(self, key: str) -> str:
        if not self.args.get(key):
            raise NotFoundError(f"The address lacks `{key}`. Open this action from the page of its resource.")
        return self.args[key]

    def database(self, *allowed: str) -> Database:
        """Return the database that the query string names. `allowed` are the kinds that the action supports."""
        kinds = [kind for kind in KINDS if kind in allowed]
        kind = next((kind for kind in kinds if kind in self.args), kinds[0])
        return find_database(self.aws, kind, self.name(kind))


Submit = Callable[[], Outcome]
Action = Callable[[Form, Aws, Target], Submit]
"""Builds the form, with reads only. Both it and its result raise ConsoleError."""


def add_delete_confirmation(form: Form) -> None:
    if form.add(Text("confirmation", f"To confirm, type {DELETE_CONFIRMATION}")) != DELETE_CONFIRMATION:
        form.reject("confirmation", f"Type the words {DELETE_CONFIRMATION}.")


def identifier_param(database: Database) -> dict[str, str]:
    name = {
        "global": "GlobalClusterIdentifier",
        "cluster": "DBClusterIdentifier",
        "instance": "DBInstanceIdentifier",
    }
    return {name[database.kind]: database.identifier}


def record_wait_for_value(
    aws: Aws, database: Database, field: str, value: str | int | None, until_changed: bool = False
) -> None:
    """Record a poll for the result of a change. On AWS, a waiter alone can return before the change has begun."""
    key = {"global": "GlobalClusters", "cluster": "DBClusters", "instance": "DBInstances"}[database.kind]
    aws.record_poll(
        f"describe_{xform_name(key)}", f"{key}[0].{field}", value, until_changed, **identifier_param(database)
    )


def record_wait_until_available(aws: Aws, database: Database) -> None:
    """Record the waiters for a cluster and each of its instances, or for one instance."""
    regional = aws.in_region(database.region)
    regional.record_wait(f"db_{database.kind}_available", **identifier_param(database))
    if database.kind == "cluster":
        for instance in database.children:
            if instance.status != "deleting":
                record_wait_until_available(aws, instance)
