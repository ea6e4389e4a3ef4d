"""One parameter of a parameter group family: how the API shows it, and the values that it can have."""

from __future__ import annotations

import math
import re
import tomllib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from math import inf
from pathlib import Path
from typing import Final
from zoneinfo import ZoneInfo

from aurora_lab.emulator.controlplane.parameters.aurora import CLUSTER
from aurora_lab.emulator.controlplane.state.common import invalid_parameter_value
from aurora_lab.emulator.controlplane.store import Document

BOOLEANS: Final[Mapping[str, str]] = {
    **dict.fromkeys(("1", "on", "true", "yes"), "on"),
    **dict.fromkeys(("0", "off", "false", "no"), "off"),
}
LONGEST_VALUE = 1024
INTEGER = re.compile(r"-?[0-9]{1,19}")
FLOAT = re.compile(r"-?[0-9]{1,320}(\.[0-9]{1,320})?([eE][-+]?[0-9]{1,3})?")
NAME = r'(?:[A-Za-z_][A-Za-z0-9_$]*|"[^",]+")'
NAMES = re.compile(rf"(?:{NAME}(?:\s*,\s*{NAME})*)?")
ASPECT = "(?:receipt|authentication|authorization|setup_durations|all)"
# A server does not start with a value that it cannot read, so texts with a grammar are checked here.
GRAMMARS: Final[Mapping[str, re.Pattern[str]]] = {
    "createrole_self_grant": re.compile(r"(?:(?:set|inherit)(?:\s*,\s*(?:set|inherit))?)?"),
    "datestyle": re.compile(
        r"(?:iso|sql|postgres|german)(?:\s*,\s*(?:dmy|mdy|ymd))?|dmy|mdy|ymd", re.IGNORECASE
    ),
    # A list of aspects from PostgreSQL 18 on, which still reads the old spellings of on and off.
    "log_connections": re.compile(rf"(?:{ASPECT}(?:\s*,\s*{ASPECT})*|on|off|true|false|yes|no|[01])?"),
    "restrict_nonsystem_relation_kind": re.compile(
        r"(?:(?:view|foreign-table)(?:\s*,\s*(?:view|foreign-table))?)?"
    ),
    "search_path": NAMES,
    "temp_tablespaces": NAMES,
}


@dataclass(frozen=True, slots=True)
class Parameter:
    """A family's parameter, with its default."""

    name: str
    kind: str
    """boolean, integer, float, string or list: AWS's DataType."""
    description: str
    allowed: str | None = None
    value: str | None = None
    """The default; None if the engine's own applies."""
    static: bool = False
    """Whether a change needs a reboot."""
    source: str = "engine-default"
    """`system` where RDS sets the default."""
    levels: frozenset[str] = CLUSTER
    """`cluster` and, where the DB parameter groups have it too, `instance`."""
    modifiable: bool = True

    @property
    def allowed_texts(self) -> tuple[str, ...]:
        """The values of an enumeration; empty for any text."""
        return tuple(self.allowed.split(",")) if self.allowed and self.kind in ("string", "list") else ()

    @property
    def bounds(self) -> tuple[float, float]:
        """The lowest and highest number in a text such as `-1-2147483647`, `0-1.79769e+308` or `-15-3`."""
        if not self.allowed or self.kind not in ("integer", "float"):
            return -inf, inf
        low, _, high = self.allowed[1:].partition("-")
        return float(self.allowed[0] + low), float(high)

    def shape(self, *, cluster: bool, in_group: bool = True) -> Document:
        """The API's format. Only cluster parameters have engine modes, and engine defaults have no method."""
        shape: Document = {"ParameterName": self.name}
        if self.value is not None:
            shape["ParameterValue"] = self.value
        shape |= {
            "Description": self.description,
            "Source": self.source,
            "ApplyType": "static" if self.static else "dynamic",
            "DataType": self.kind,
        }
        if self.allowed is not None:
            shape["AllowedValues"] = self.allowed
        shape["IsModifiable"] = self.modifiable
        if in_group:
            shape["ApplyMethod"] = "pending-reboot"
        if cluster:
            shape["SupportedEngineModes"] = ["provisioned"]
        return shape

    def check(self, value: str) -> None:
        """Raises AwsError InvalidParameterValue if the parameter cannot have this value."""
        if not self._takes(value):
            allowed = f" allowed values are: {self.allowed}" if self.allowed else ""
            raise invalid_parameter_value(f"Invalid parameter value: {value} for: {self.name}{allowed}")

    def _takes(self, value: str) -> bool:
        if len(value) > LONGEST_VALUE or any(ord(character) < ord(" ") for character in value):
            return False
        if self.kind == "boolean":
            possible = [BOOLEANS[each] for each in (self.allowed or "0,1").split(",")]
            return BOOLEANS.get(value.lower()) in possible
        if self.kind in ("integer", "float"):
            return self._takes_number(value)
        return self._takes_text(value)

    def _takes_text(self, value: str) -> bool:
        if self.kind == "list":
            return all(item.strip() in self.allowed_texts for item in value.split(",") if item.strip())
        if self.name == "timezone":
            return _is_timezone(value)
        if self.name in GRAMMARS:
            return GRAMMARS[self.name].fullmatch(value.strip()) is not None
        return not self.allowed_texts or value in self.allowed_texts or value.lower() in self.allowed_texts

    def _takes_number(self, value: str) -> bool:
        if is_formula(value):
            # The range applies to the formula's result on a host: here, the formula only has to be valid.
            try:
                evaluate(value, ANY_HOST)
            except FormulaError:
                return False
            return True
        if not (INTEGER if self.kind == "integer" else FLOAT).fullmatch(value):
            return False
        low, high = self.bounds
        return low <= float(value) <= high


def _is_timezone(value: str) -> bool:
    try:
        ZoneInfo(value)
    except (KeyError, ValueError, OSError):
        # UTC is valid even if the machine has no time zone data.
        return value == "UTC"
    return True


# The formulas that a parameter can have as its value, as `LEAST({DBInstanceClassMemory/9531392},5000)`.
#
#     formula  = function "(" formula {"," formula} ")" | "{" sum "}" | "$" "{" sum "}" | number
#     function = LEAST | GREATEST | SUM
#     sum      = product {("+" | "-") product}
#     product  = factor {("*" | "/") factor}
#     factor   = number | variable | "(" sum ")" | "log" "(" sum ")"
#
# `log` is the logarithm to base 2. The result is rounded down to a whole number, as the parameters require.

FUNCTIONS: Mapping[str, Callable[[list[float]], float]] = {"LEAST": min, "GREATEST": max, "SUM": sum}
TOKEN = re.compile(r"\s*(\d+(?:\.\d+)?|[A-Za-z]+|[-+*/(){},$])")


class FormulaError(ValueError):
    """Not a formula."""


@dataclass(frozen=True, slots=True)
class Host:
    """The properties of an instance's host that a formula can use."""

    memory: int
    """In bytes."""
    vcpus: int
    port: int = 5432


ANY_HOST = Host(memory=1 << 34, vcpus=2)
"""For checking whether a formula can be computed at all."""


def is_formula(value: str) -> bool:
    """Whether `value` is meant as a formula and not as a plain value."""
    return "{" in value or any(value.upper().startswith(f"{name}(") for name in FUNCTIONS)


def evaluate(formula: str, host: Host) -> int:
    """The whole number that `formula` gives on `host`. Raises FormulaError."""
    parser = _Parser(_tokens(formula), host)
    try:
        result = parser.formula()
        parser.end()
        return math.floor(result)
    except (ZeroDivisionError, OverflowError, RecursionError, ValueError) as error:
        raise FormulaError(f"cannot compute {formula}") from error


def _tokens(formula: str) -> list[str]:
    tokens: list[str] = []
    position = 0
    text = formula.rstrip()
    while position < len(text):
        match = TOKEN.match(text, position)
        if match is None:
            raise FormulaError(f"cannot read {formula}")
        tokens.append(match[1])
        position = match.end()
    return tokens


class _Parser:
    def __init__(self, tokens: list[str], host: Host) -> None:
        self._tokens = tokens
        self._next = 0
        self._values: Mapping[str, float] = {
            "DBInstanceClassMemory": host.memory,
            "DBInstanceVCPU": host.vcpus,
            "EndPointPort": host.port,
        }

    def formula(self) -> float:
        token = self._take()
        if token.upper() in FUNCTIONS:
            self._expect("(")
            arguments = [self.formula()]
            while self._peek() == ",":
                self._take()
                arguments.append(self.formula())
            self._expect(")")
            return FUNCTIONS[token.upper()](arguments)
        if token == "$":
            self._expect("{")
            token = "{"
        if token == "{":
            value = self._sum()
            self._expect("}")
            return value
        return -self.formula() if token == "-" else _number(token)

    def end(self) -> None:
        if self._peek() is not None:
            raise FormulaError(f"did not expect {self._peek()}")

    def _sum(self) -> float:
        value = self._product()
        while self._peek() in ("+", "-"):
            value = value + self._product() if self._take() == "+" else value - self._product()
        return value

    def _product(self) -> float:
        value = self._factor()
        while self._peek() in ("*", "/"):
            value = value * self._factor() if self._take() == "*" else value / self._factor()
        return value

    def _factor(self) -> float:
        token = self._take()
        if token == "log":
            self._expect("(")
            value = math.log2(self._sum())
            self._expect(")")
            return value
        if token == "(":
            value = self._sum()
            self._expect(")")
            return value
        if token in self._values:
            return self._values[token]
        return _number(token)

    def _peek(self) -> str | None:
        return self._tokens[self._next] if self._next < len(self._tokens) else None

    def _take(self) -> str:
        token = self._peek()
        if token is None:
            raise FormulaError("the formula ends too early")
        self._next += 1
        return token

    def _expect(self, wanted: str) -> None:
        token = self._take()
        if token != wanted:
            raise FormulaError(f"expected {wanted}, found {token}")


def _number(token: str) -> float:
    try:
        return float(token)
    except ValueError:
        raise FormulaError(f"did not expect {token}") from None


# The parameters that PostgreSQL lacks, or has only after a library is loaded: `aurora_own.toml`.

FORCE_SSL_BY_DEFAULT_FROM: Final = 17
"""`rds.force_ssl` is on from this major version (FACTS 3.27)."""
AURORA_OWN: Final = tuple(
    Parameter(**{**row, "levels": frozenset(row.get("levels", CLUSTER))})
    for row in tomllib.loads(Path(__file__).with_name("aurora_own.toml").read_text(encoding="utf-8"))[
        "parameters"
    ]
)
