"""The values from Aurora MySQL's parameter groups as a MySQL server takes them."""

from __future__ import annotations

from collections.abc import Mapping

from aurora_lab.emulator.controlplane.parameters.mysql.table import table
from aurora_lab.emulator.controlplane.parameters.parameter import (
    BOOLEANS,
    FormulaError,
    Host,
    Parameter,
    evaluate,
    is_formula,
)
from aurora_lab.emulator.controlplane.state.common import invalid_parameter_combination

DEFAULT_SET = "utf8mb4"
FOLLOW_THE_SERVER = (
    "character_set_client",
    "character_set_connection",
    "character_set_database",
    "character_set_results",
)
"""A server has no options for these: they are as `character_set_server`, and a client can name others."""


def server_options(values: Mapping[str, str], host: Host) -> dict[str, str]:
    """The server's options for the values that users have set, by the options' names, with underscores.

    An option is named as its variable, except `default_time_zone`, which sets `time_zone`.
    """
    known = table()
    found = {
        name: resolved
        for name, value in values.items()
        if name in known.parameters and name not in known.decided
        if (resolved := _resolved(known.parameters[name], value, host)) is not None
    }
    if (zone := found.pop("time_zone", None)) is not None:
        found["default_time_zone"] = zone
    if "collation_server" in found and not _fits(found["collation_server"], values):
        del found["collation_server"]  # a reset has left it alone, and the server would not start
    return found


def check_together(values: Mapping[str, str]) -> None:
    """Check a group's values that depend on each other. Raises InvalidParameterCombination."""
    collation = values.get("collation_server")
    if collation is not None and not _fits(collation, values):
        raise invalid_parameter_combination(
            f"collation_server {collation} is not one of character_set_server {_set_of(values)}: set both."
        )
    for name in FOLLOW_THE_SERVER:
        if name in values and _plain(values[name]) != _set_of(values):
            raise invalid_parameter_combination(
                f"{name} {values[name]} is not character_set_server, which is {_set_of(values)} and which a server "
                "here uses for both: set both, or let clients name their character set."
            )
    own = values.get("collation_connection")
    if own is not None and own != collation:
        raise invalid_parameter_combination(
            f"collation_connection {own} is not collation_server, which a server here uses for both: set both."
        )


def _set_of(values: Mapping[str, str]) -> str:
    return _plain(values.get("character_set_server", DEFAULT_SET))


def _plain(character_set: str) -> str:
    """`utf8` is MySQL's old name for `utf8mb3`."""
    return "utf8mb3" if character_set.lower() == "utf8" else character_set.lower()


def _fits(collation: str, values: Mapping[str, str]) -> bool:
    return collation.partition("_")[0] == _set_of(values)


def _resolved(parameter: Parameter, value: str, host: Host) -> str | None:
    if parameter.kind == "boolean":
        return BOOLEANS[value.lower()].upper()
    if parameter.kind == "list":
        return ",".join(item.strip() for item in value.split(",") if item.strip())
    if parameter.kind == "string" or (parameter.kind == "float" and not is_formula(value)):
        return value
    try:
        number = evaluate(value, host) if is_formula(value) else int(value)
    except FormulaError:
        return None
    low, high = parameter.bounds
    return str(int(min(max(number, low), high, table().most.get(parameter.name, high))))
