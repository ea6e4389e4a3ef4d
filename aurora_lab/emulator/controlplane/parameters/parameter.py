"""The definition of a parameter, with its API format and valid values, and the parameters that Aurora adds."""

import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from math import inf
from pathlib import Path
from typing import Final
from zoneinfo import ZoneInfo

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_value
from aurora_lab.emulator.controlplane.parameters.aurora import CLUSTER_LEVEL
from aurora_lab.emulator.controlplane.parameters.formulas import (
    SAMPLE_HOST,
    FormulaError,
    evaluate_formula,
    is_formula,
)
from aurora_lab.emulator.controlplane.store import Document

BOOLEAN_SPELLINGS: Final[Mapping[str, str]] = {
    **dict.fromkeys(("1", "on", "true", "yes"), "on"),
    **dict.fromkeys(("0", "off", "false", "no"), "off"),
}
MAX_VALUE_LENGTH = 1024
INTEGER_PATTERN = re.compile(r"-?[0-9]{1,19}")
FLOAT_PATTERN = re.compile(r"-?[0-9]{1,320}(\.[0-9]{1,320})?([eE][-+]?[0-9]{1,3})?")
SQL_NAME_REGEX = r'(?:[A-Za-z_][A-Za-z0-9_$]*|"[^",]+")'
SQL_NAME_LIST_PATTERN = re.compile(rf"(?:{SQL_NAME_REGEX}(?:\s*,\s*{SQL_NAME_REGEX})*)?")
LOG_CONNECTIONS_ASPECT = "(?:receipt|authentication|authorization|setup_durations|all)"
# A server does not start with a value that it cannot parse, so structured strings are validated here.
VALUE_PATTERNS: Final[Mapping[str, re.Pattern[str]]] = {
    "createrole_self_grant": re.compile(r"(?:(?:set|inherit)(?:\s*,\s*(?:set|inherit))?)?"),
    "datestyle": re.compile(
        r"(?:iso|sql|postgres|german)(?:\s*,\s*(?:dmy|mdy|ymd))?|dmy|mdy|ymd", re.IGNORECASE
    ),
    # From PostgreSQL 18 this is a list of aspects, but the old spellings of on and off still work.
    "log_connections": re.compile(
        rf"(?:{LOG_CONNECTIONS_ASPECT}(?:\s*,\s*{LOG_CONNECTIONS_ASPECT})*|on|off|true|false|yes|no|[01])?"
    ),
    "restrict_nonsystem_relation_kind": re.compile(
        r"(?:(?:view|foreign-table)(?:\s*,\s*(?:view|foreign-table))?)?"
    ),
    "search_path": SQL_NAME_LIST_PATTERN,
    "temp_tablespaces": SQL_NAME_LIST_PATTERN,
}
VALUES_ONLY_ON_AWS: Final[Mapping[str, str]] = {
    "shared_preload_libraries": """orafce pg_ad_mapping pg_bigm pg_cron pg_hint_plan pg_similarity pg_tle pg_transport
        pgaudit pglogical plprofiler plrust""",
    "aurora_parallel_query": "on 1",
    "binlog_format": "mixed statement",
    "log_bin_trust_function_creators": "0 off false",
}
"""Values that AWS allows for a parameter but the lab's servers don't support, in lowercase."""
PREFIXES_ONLY_ON_AWS: Final = ("apg_plan_mgmt.", "cron.", "pg_hint_plan.", "pgaudit.", "pglogical.", "pgtle.")
"""The prefixes of parameters that belong to extensions which the lab lacks."""

FORCE_SSL_SINCE_VERSION: Final = 17
"""`rds.force_ssl` is on by default from this major version (FACTS 3.27)."""


@dataclass(frozen=True, slots=True)
class Parameter:
    """A parameter of a parameter group family, with its default value."""

    name: str
    kind: str
    """boolean, integer, float, string or list: AWS's DataType."""
    description: str
    allowed: str | None = None
    value: str | None = None
    """The default, or None if the engine's built-in default applies."""
    static: bool = False
    """Whether a change needs a reboot."""
    source: str = "engine-default"
    """`system` where RDS sets the default."""
    levels: frozenset[str] = CLUSTER_LEVEL
    """Contains `cluster`, and also `instance` if DB parameter groups have the parameter."""
    modifiable: bool = True

    @property
    def allowed_strings(self) -> tuple[str, ...]:
        """The values of an enumeration. Empty if any string is allowed."""
        return tuple(self.allowed.split(",")) if self.allowed and self.kind in ("string", "list") else ()

    @property
    def bounds(self) -> tuple[float, float]:
        """The minimum and maximum, parsed from a range such as `-1-2147483647`, `0-1.79769e+308` or `-15-3`."""
        if not self.allowed or self.kind not in ("integer", "float"):
            return -inf, inf
        low, _, high = self.allowed[1:].partition("-")
        return float(self.allowed[0] + low), float(high)

    def to_response(self, *, is_cluster: bool, in_group: bool = True) -> Document:
        """Return the parameter in the API's format.

        Only cluster parameters have engine modes, and only parameters in a group have an ApplyMethod.
        """
        response: Document = {"ParameterName": self.name}
        if self.value is not None:
            response["ParameterValue"] = self.value
        response |= {
            "Description": self.description,
            "Source": self.source,
            "ApplyType": "static" if self.static else "dynamic",
            "DataType": self.kind,
        }
        if self.allowed is not None:
            response["AllowedValues"] = self.allowed
        response["IsModifiable"] = self.modifiable
        if in_group:
            response["ApplyMethod"] = "pending-reboot"
        if is_cluster:
            response["SupportedEngineModes"] = ["provisioned"]
        return response

    def validate_value(self, value: str) -> None:
        """Raise InvalidParameterValue if the parameter cannot have this value."""
        if not self._is_valid(value):
            allowed = f" allowed values are: {self.allowed}" if self.allowed else ""
            if lacking := ", ".join(self._values_only_on_aws(value)):
                allowed += f". AWS allows {lacking}, but it is not offered by this local region."
            elif self.kind == "boolean":
                raise invalid_parameter_value(f"Invalid boolean value: {value}").with_advice(
                    f"{self.name}{allowed}"
                )
            raise invalid_parameter_value(f"Invalid parameter value: {value} for: {self.name}{allowed}")

    def _values_only_on_aws(self, value: str) -> list[str]:
        """Return the items of a value that only AWS allows. Return none if AWS would refuse the value, too."""
        items = [item.strip() for item in value.split(",")] if self.kind == "list" else [value]
        invalid = [item for item in items if not self._is_valid(item)]
        on_aws = VALUES_ONLY_ON_AWS.get(self.name, "").split()
        return invalid if all(item.lower() in on_aws for item in invalid) else []

    def _is_valid(self, value: str) -> bool:
        if len(value) > MAX_VALUE_LENGTH or any(ord(character) < ord(" ") for character in value):
            return False
        if self.kind == "boolean":
            allowed_values = [BOOLEAN_SPELLINGS[spelling] for spelling in (self.allowed or "0,1").split(",")]
            return BOOLEAN_SPELLINGS.get(value.lower()) in allowed_values
        if self.kind in ("integer", "float"):
            return self._is_valid_number(value)
        return self._is_valid_string(value)

    def _is_valid_string(self, value: str) -> bool:
        if self.kind == "list":
            return all(item.strip() in self.allowed_strings for item in value.split(",") if item.strip())
        if self.name == "timezone":
            return _is_timezone(value)
        if self.name in VALUE_PATTERNS:
            return VALUE_PATTERNS[self.name].fullmatch(value.strip()) is not None
        return (
            not self.allowed_strings or value in self.allowed_strings or value.lower() in self.allowed_strings
        )

    def _is_valid_number(self, value: str) -> bool:
        if is_formula(value):
            # The range applies to the result on a particular host, so only check that the formula can be evaluated.
            try:
                evaluate_formula(value, SAMPLE_HOST)
            except FormulaError:
                return False
            return True
        if not (INTEGER_PATTERN if self.kind == "integer" else FLOAT_PATTERN).fullmatch(value):
            return False
        low, high = self.bounds
        return low <= float(value) <= high


def _is_timezone(value: str) -> bool:
    try:
        ZoneInfo(value)
    except KeyError, ValueError, OSError:
        # UTC is valid even if the machine has no time zone data.
        return value == "UTC"
    return True


AURORA_ADDED_PARAMETERS: Final = tuple(
    Parameter(**{**row, "levels": frozenset(row.get("levels", CLUSTER_LEVEL))})
    for row in tomllib.loads(Path(__file__).with_name("aurora_own.toml").read_text(encoding="utf-8"))[
        "parameters"
    ]
)
"""The parameters that PostgreSQL lacks, or has only after a library is loaded."""
