"""Validates the values in Aurora MySQL's parameter groups, and converts them to server options."""

from collections.abc import Mapping

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination
from aurora_lab.emulator.controlplane.parameters.formulas import (
    FormulaError,
    HostSpec,
    evaluate_formula,
    is_formula,
)
from aurora_lab.emulator.controlplane.parameters.mysql.table import load_parameter_table
from aurora_lab.emulator.controlplane.parameters.parameter import BOOLEAN_SPELLINGS, Parameter

DEFAULT_CHARACTER_SET = "utf8mb4"
DERIVED_CHARACTER_SETS = (
    "character_set_client",
    "character_set_connection",
    "character_set_database",
    "character_set_results",
)
"""Variables without a server option. They equal `character_set_server` unless a client sets them."""


def mysql_server_options(values: Mapping[str, str], host: HostSpec) -> dict[str, str]:
    """Return the server options for the values that users have set, keyed by name with underscores.

    Each option has the name of its variable, except `default_time_zone`, which sets `time_zone`.
    """
    table = load_parameter_table()
    options = {
        name: resolved
        for name, value in values.items()
        if name in table.parameters and name not in table.never_applied
        if (resolved := _resolve_value(table.parameters[name], value, host)) is not None
    }
    if (zone := options.pop("time_zone", None)) is not None:
        options["default_time_zone"] = zone
    if "collation_server" in options and not _is_compatible_collation(options["collation_server"], values):
        # The character set was reset, but the group still has a collation of the old one. The server would not start
        # with that collation.
        del options["collation_server"]
    return options


def validate_character_sets(values: Mapping[str, str]) -> None:
    """Raise InvalidParameterCombination if a group's character sets and collations don't match."""
    collation = values.get("collation_server")
    if collation is not None and not _is_compatible_collation(collation, values):
        raise invalid_parameter_combination(
            f"collation_server {collation} does not belong to character_set_server "
            f"{_server_character_set(values)}: set both to matching values."
        )
    for name in DERIVED_CHARACTER_SETS:
        if name in values and _normalize_character_set(values[name]) != _server_character_set(values):
            raise invalid_parameter_combination(
                f"{name} {values[name]} differs from character_set_server {_server_character_set(values)}, but "
                "the lab's servers use character_set_server for both. Set both to the same value, or have "
                "clients choose their own character set."
            )
    connection_collation = values.get("collation_connection")
    if connection_collation is not None and connection_collation != collation:
        raise invalid_parameter_combination(
            f"collation_connection {connection_collation} differs from collation_server, but the lab's servers "
            "use collation_server for both. Set both to the same value."
        )


def _server_character_set(values: Mapping[str, str]) -> str:
    return _normalize_character_set(values.get("character_set_server", DEFAULT_CHARACTER_SET))


def _normalize_character_set(character_set: str) -> str:
    """Return the name in lower case, with MySQL's old alias `utf8` replaced by `utf8mb3`."""
    return "utf8mb3" if character_set.lower() == "utf8" else character_set.lower()


def _is_compatible_collation(collation: str, values: Mapping[str, str]) -> bool:
    return collation.partition("_")[0] == _server_character_set(values)


def _resolve_value(parameter: Parameter, value: str, host: HostSpec) -> str | None:
    if parameter.kind == "boolean":
        return BOOLEAN_SPELLINGS[value.lower()].upper()
    if parameter.kind == "list":
        return ",".join(item.strip() for item in value.split(",") if item.strip())
    if parameter.kind == "string" or (parameter.kind == "float" and not is_formula(value)):
        return value
    try:
        number = evaluate_formula(value, host) if is_formula(value) else int(value)
    except FormulaError:
        return None
    low, high = parameter.bounds
    return str(int(min(max(number, low), high, load_parameter_table().maximums.get(parameter.name, high))))
