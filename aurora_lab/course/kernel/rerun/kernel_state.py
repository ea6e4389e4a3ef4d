"""Finds and undoes what a cell has changed outside the region: variables, connections and the environment."""

import base64
import gc
import os
import pickle
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import date, timedelta
from decimal import Decimal
from types import FunctionType
from typing import Any

import psutil
import psycopg

from aurora_lab.course.kernel.definitions import Namespace
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.testing.temporary_region import ConnectParams

MYSQL_PORT = 3306
MAX_VALUE_BYTES = 200_000
CONTAINERS = (list, dict, set)
SCALARS = (type(None), bool, int, float, str, bytes, Decimal, date, timedelta)
KERNEL_NAMES = re.compile(r"_.*|In|Out|exit|quit|open|get_ipython|lab")
LAB_ENVIRONMENT = re.compile(r"AWS_.*|AURORA_LAB_.*|PG(HOSTADDR|SSL.*)|PATH")
"""These point to the running region, and the lab sets them."""
MISSING = object()


@dataclass(slots=True)
class KernelState:
    """The variables and the environment at one moment, or the earlier values of those that have changed since."""

    variables: Namespace
    contents: dict[int, tuple[Any, Any]]
    """The variables' containers and scenarios, each with a shallow copy, by `id`."""
    environment: dict[str, str | None]
    logins: dict[str, ConnectParams] = field(default_factory=dict)
    """The settings of each variable that is an open database connection."""
    clients: dict[Scenario, Any] = field(default_factory=dict)
    """The background clients of the scenarios that restart their own."""
    methods: dict[tuple[type, str], Any] = field(default_factory=dict)
    """The functions in the notebook's own classes, by class and name."""

    @classmethod
    def capture(cls, namespace: Namespace) -> KernelState:
        variables = {name: value for name, value in namespace.items() if not KERNEL_NAMES.fullmatch(name)}
        containers = [value for value in variables.values() if isinstance(value, CONTAINERS)]
        for scenario in find_scenarios(variables):
            containers += [value for value in vars(scenario).values() if isinstance(value, CONTAINERS)]
        logins = {
            name: {
                **value.info.get_parameters(),
                "password": value.info.password,
                "autocommit": value.autocommit,
            }
            for name, value in variables.items()
            if isinstance(value, psycopg.Connection) and not value.closed
        }

        clients = {scenario: scenario._describe_clients() for scenario in find_scenarios(variables)}
        return cls(
            variables,
            {id(item): (item, _copy(item)) for item in containers},
            {name: value for name, value in os.environ.items() if not LAB_ENVIRONMENT.fullmatch(name)},
            logins,
            {scenario: described for scenario, described in clients.items() if described is not None},
            {
                (value, name): member
                for value in variables.values()
                if isinstance(value, type) and value.__module__ == "__main__"
                for name, member in vars(value).items()
                if isinstance(member, FunctionType | classmethod | staticmethod | property)
            },
        )

    def undo_log(self, after: KernelState) -> KernelState:
        """Return this state's values for whatever is different in `after`."""
        before, now = (
            {value for value in item.variables.values() if isinstance(value, type)} for item in (self, after)
        )
        classes = before & now
        return KernelState(
            {
                name: self.variables.get(name, MISSING)
                for name in self.variables.keys() | after.variables.keys()
                if self.variables.get(name, MISSING) is not after.variables.get(name, MISSING)
            },
            {
                key: pair
                for key, pair in self.contents.items()
                if _identities(pair[0]) != _identities(pair[1])
            },
            {
                name: self.environment.get(name)
                for name in self.environment.keys() | after.environment.keys()
                if self.environment.get(name) != after.environment.get(name)
            },
            self.logins,
            self.clients,
            {
                key: self.methods.get(key, MISSING)
                for key in self.methods.keys() | after.methods.keys()
                if key[0] in classes and self.methods.get(key) is not after.methods.get(key)
            },
        )

    def drops_connections(self) -> bool:
        """For an undo log, return whether a list, such as a scenario's pool, has gained connections."""
        return any(
            _is_connection(item) and id(item) not in _identities(content)
            for container, content in self.contents.values()
            if isinstance(container, list)
            for item in container
        )

    def restore(self, namespace: Namespace) -> None:
        for name, value in self.variables.items():
            replaced = namespace.pop(name, None)
            if value is not MISSING:
                namespace[name] = value
            if not any(replaced is other for other in namespace.values()):
                _close_if_connection(replaced)
        for container, content in self.contents.values():
            container.clear()
            (container.extend if isinstance(container, list) else container.update)(content)
        for (owner, name), method in self.methods.items():
            if method is not MISSING:
                setattr(owner, name, method)
            elif name in vars(owner):
                delattr(owner, name)
        for name, text in self.environment.items():
            if text is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = text

    def reconnect(self, namespace: Namespace) -> None:
        """Replace the connections that a rollback has ended."""
        for name, login in self.logins.items():
            with suppress(psycopg.Error):  # Its token may have expired. The cell that uses it then says so.
                _close_if_connection(namespace.get(name))
                namespace[name] = psycopg.connect(**login)
        for value in list(namespace.values()):
            library = type(value).__module__.partition(".")[0]
            if library == "sqlalchemy" and hasattr(value, "dispose"):
                value.dispose()
            elif library == "psycopg_pool" and not getattr(value, "closed", True):
                value.check()
        for scenario in find_scenarios(namespace):
            scenario._after_rollback(self.clients.get(scenario))

    def assigned_values(self, namespace: Namespace) -> dict[str, str]:
        """For an undo log, return the new values that another kernel can load."""
        mutated = [name for name, value in namespace.items() if id(value) in self.contents]
        names = {*self.variables, *mutated} & namespace.keys()
        return encode_values({name: namespace[name] for name in names if not KERNEL_NAMES.fullmatch(name)})

    def encode_clients(self) -> dict[str, str]:
        """Return the descriptions of running background clients that another kernel can load."""
        return encode_values(
            {
                name: self.clients[value]
                for name, value in self.variables.items()
                if isinstance(value, Scenario) and self.clients.get(value)
            }
        )


def encode_values(values: Namespace) -> dict[str, str]:
    """Leave out what isn't plain data, or is too large."""
    encoded = {}
    for name, value in values.items():
        if _is_data(value):
            with suppress(Exception):  # Pickling runs the object's own code.
                if len(data := pickle.dumps(value)) <= MAX_VALUE_BYTES:
                    encoded[name] = base64.b64encode(data).decode()
    return encoded


def load_clients(encoded: Mapping[str, str], namespace: Namespace) -> dict[Scenario, Any]:
    clients: Namespace = {}
    load_values(encoded, clients)
    return {
        namespace[name]: value for name, value in clients.items() if isinstance(namespace.get(name), Scenario)
    }


def load_values(values: Mapping[str, str], namespace: Namespace) -> None:
    """Load values that this user's own kernel has stored in the private part of the home."""
    for name, text in values.items():
        with suppress(Exception):  # Its class may have changed with an update.
            namespace[name] = pickle.loads(base64.b64decode(text))


def find_scenarios(namespace: Namespace) -> list[Scenario]:
    return list({id(value): value for value in namespace.values() if isinstance(value, Scenario)}.values())


def find_open_connections(namespace: Namespace) -> list[Any]:
    """Return the open connections and pools in variables and in the scenarios' lists."""
    values = list(namespace.values())
    for scenario in find_scenarios(namespace):
        values += [item for value in vars(scenario).values() if isinstance(value, list) for item in value]
    return [value for value in values if _is_connection(value) and is_open(value)]


def is_connected(namespace: Namespace, port: int) -> bool:
    """Return whether this kernel has background clients, or open connections to the region's `port`."""
    return bool(_describe_running_clients(namespace) or open_sessions(port))


def can_restart_clients(namespace: Namespace) -> bool:
    """Return whether there are background clients, and a new kernel could start them without repeating cells."""
    described = _describe_running_clients(namespace)
    return bool(described) and all(map(_is_data, described))


def _describe_running_clients(namespace: Namespace) -> list[Any]:
    return [clients for scenario in find_scenarios(namespace) if (clients := scenario._describe_clients())]


def is_open(connection: Any) -> bool:
    return bool(getattr(connection, "open", True)) and getattr(connection, "closed", False) is not True


def open_sessions(port: int) -> set[int]:
    """Return the local ports of this process's open connections to the region's `port`, or to MySQL's."""
    wanted = {port, MYSQL_PORT}

    def find() -> set[int]:
        connections = psutil.Process().net_connections("tcp")
        return {
            item.laddr.port
            for item in connections
            if item.status == psutil.CONN_ESTABLISHED and item.raddr and item.raddr.port in wanted
        }

    if not find():
        return set()
    gc.collect(1)  # closes the connections that nothing refers to
    return find()


def _copy(container: Any) -> Any:
    return dict(container) if isinstance(container, dict) else list(container)


def _identities(container: Any) -> list[int]:
    items = [*container, *container.values()] if isinstance(container, dict) else container
    return sorted(map(id, items)) if isinstance(container, set) else list(map(id, items))


def _is_data(value: Any, depth: int = 6) -> bool:
    if isinstance(value, SCALARS) or value is ...:
        return True
    if not isinstance(value, (*CONTAINERS, tuple)):
        return hasattr(type(value), "__dataclass_fields__")
    items = value.values() if isinstance(value, dict) else value
    return depth > 0 and len(value) <= MAX_VALUE_BYTES and all(_is_data(item, depth - 1) for item in items)


def _is_connection(value: Any) -> bool:
    library = type(value).__module__.partition(".")[0]
    return library in ("psycopg", "psycopg_pool", "pymysql") and "Connection" in type(value).__name__


def _close_if_connection(value: Any) -> None:
    if _is_connection(value):
        with suppress(Exception):  # PyMySQL refuses to close twice.
            value.close()
