"""The record of what an action did: its API calls, and the waits between them."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from functools import reduce
from operator import getitem
from typing import Any, Self

from aurora_lab.common.type_aliases import Document as Document  # noqa: PLC0414 - re-exported

ResponsePath = tuple[str | int, ...]
"""The keys and indexes that lead to a value in a response."""


class Variable(str):
    """A value that the region generated, such as an id. Code refers to it by name, since it differs in each run."""

    name: str

    def __new__(cls, value: str, name: str) -> Self:
        variable = super().__new__(cls, value)
        variable.name = name
        return variable


class Password(Variable):
    """A password. Code reads it from the environment variable `name`."""


class LoginSecret(str):
    """The JSON of a Secrets Manager secret for a database. Code builds it from the password's variable."""

    username: str
    password: Password

    def __new__(cls, username: str, password: Password) -> Self:
        secret = super().__new__(cls, json.dumps({"username": username, "password": password}))
        secret.username = username
        secret.password = password
        return secret


@dataclass(frozen=True, slots=True)
class Call:
    region: str
    service: str
    operation: str
    """boto3's name, such as `create_db_cluster`."""
    params: Mapping[str, Any]
    path: ResponsePath = ()
    variable: str = ""
    """The variable that receives the response's value at `path`, if later steps need it."""


@dataclass(frozen=True, slots=True)
class Wait:
    """One of RDS's waiters, such as `db_cluster_available`."""

    region: str
    waiter: str
    params: Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Poll:
    """A wait for which there is no waiter: repeat `call` until the JMESPath `query` gives `value`."""

    call: Call
    query: str
    value: str | int | None
    until_changed: bool = False
    """Wait for any other value instead."""


Step = Call | Wait | Poll


def value_at(response: Document, path: ResponsePath) -> Any:
    return reduce(getitem, path, response)  # type: ignore[arg-type]


def plain(value: Any) -> Any:
    """Return `value` with ordinary strings in place of variables, because botocore copies its parameters."""
    if isinstance(value, Mapping):
        return {key: plain(item) for key, item in value.items()}
    if isinstance(value, list):
        return [plain(item) for item in value]
    return "".join(value) if isinstance(value, Variable | LoginSecret) else value
