"""Selects and validates an instance's parameters before its server sees them."""

import re
from collections.abc import Mapping
from typing import Any

from aurora_lab.emulator.dataplane.configuration import DEFAULT_LIMITS, LIMIT_PARAMETERS, quote_setting
from aurora_lab.emulator.dataplane.template import TemplateMetadata
from aurora_lab.emulator.runtime import rdsutils

_NUMBER = re.compile(
    r"\s*([+-]?\d+(?:\.\d*)?(?:e[+-]?\d+)?|0x[0-9a-f]+)\s*(B|kB|MB|GB|TB|us|ms|s|min|h|d)?\s*", re.I
)
_BOOLEANS = {"0", "1", "on", "off", "of", "t", "f", "true", "false", "y", "n", "yes", "no"}
_RESERVED_CATEGORIES = re.compile("File Locations|Write-Ahead Log / (Archiv|Recovery Target)|Preset Options")
"""Categories of parameters that only the lab may set, such as file locations."""
_NAME = re.compile(r"[a-z_][a-z0-9_$]*(\.[a-z_][a-z0-9_$]*)?", re.I)


def filter_parameters(
    metadata: TemplateMetadata, requested: Mapping[str, str]
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the valid parameters, and an error message for each invalid one.

    Names that PostgreSQL doesn't know are skipped silently, because Aurora's parameter groups have hundreds of them.
    Names with a dot belong to an extension, and are accepted as they are.
    """
    rows = {row["name"].lower(): row for row in metadata.settings}
    valid: dict[str, str] = {}
    errors: dict[str, str] = {}
    for name, value in requested.items():
        row = rows.get(name.lower())
        if not _NAME.fullmatch(name) or (row is None and "." not in name):
            continue
        if row is not None and (row["context"] == "internal" or _RESERVED_CATEGORIES.match(row["category"])):
            continue
        error = _value_error(row, value) if row is not None else _quoting_error(value)
        if error is not None:
            errors[name] = f"Parameter {name} cannot have the value {value!r}: {error}."
            continue
        valid[name] = value
        if name.lower().endswith("_preload_libraries"):
            valid[name], missing = _partition_libraries(metadata, value)
            if name.lower() == "shared_preload_libraries" and rdsutils.NAME in metadata.preload.split(","):
                valid[name] = ",".join(filter(None, (rdsutils.NAME, valid[name])))
            if missing:
                errors[name] = f"Parameter {name}: the lab's PostgreSQL does not have {', '.join(missing)}."
    return valid, errors


def effective_limits(parameters: Mapping[str, str]) -> dict[str, int]:
    """Return the values of LIMIT_PARAMETERS that a server with these parameters has."""
    limits = dict(DEFAULT_LIMITS)
    for name in LIMIT_PARAMETERS:
        text = parameters.get(name, "")
        if text.strip().isdigit() and name != "max_wal_senders":
            limits[name] = int(text)
    return limits


def _value_error(row: Mapping[str, Any], value: str) -> str | None:
    if (error := _quoting_error(value)) is not None:
        return error
    if row["vartype"] == "bool":
        return None if value.strip().lower() in _BOOLEANS else "it must be on or off"
    if row["vartype"] in ("integer", "real"):
        return _number_error(row, value)
    if row["vartype"] == "enum":
        choices = row["enumvals"] or []
        # Enums that used to be booleans still accept on and off, although they don't list those values.
        is_valid = value.strip().lower() in {*map(str.lower, choices), *_BOOLEANS}
        return None if is_valid else f"it must be one of {', '.join(choices)}"
    return None


def _number_error(row: Mapping[str, Any], value: str) -> str | None:
    match = _NUMBER.fullmatch(value)
    if match is None:
        return "it is not a number"
    if match[2] or match[1].lower().startswith("0x"):
        return None  # The server checks values with a unit, and hexadecimal ones.
    if not float(row["min_val"]) <= float(match[1]) <= float(row["max_val"]):
        return f"it must be between {row['min_val']} and {row['max_val']}"
    return None


def _quoting_error(value: str) -> str | None:
    try:
        quote_setting(value)
    except ValueError as error:
        return str(error)
    return None


def _partition_libraries(metadata: TemplateMetadata, value: str) -> tuple[str, list[str]]:
    """Split a library list into a setting with the installed libraries, and a list of the missing ones.

    A missing library would prevent the server from starting.
    """
    names = [name.strip().strip('"') for name in value.split(",") if name.strip()]
    names = [name for name in names if name != rdsutils.NAME]
    installed = [name for name in names if name in metadata.libraries]
    return ",".join(installed), [name for name in names if name not in metadata.libraries]
