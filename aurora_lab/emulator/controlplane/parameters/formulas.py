"""Evaluates parameter formulas such as `LEAST({DBInstanceClassMemory/9531392},5000)`.

    formula  = function "(" formula {"," formula} ")" | "{" sum "}" | "$" "{" sum "}" | number
    function = LEAST | GREATEST | SUM
    sum      = product {("+" | "-") product}
    product  = factor {("*" | "/") factor}
    factor   = number | variable | "(" sum ")" | "log" "(" sum ")"

`log` is the base-2 logarithm. The result is rounded down to an integer, as the parameters require.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass

FUNCTIONS: Mapping[str, Callable[[list[float]], float]] = {"LEAST": min, "GREATEST": max, "SUM": sum}
TOKEN_PATTERN = re.compile(r"\s*(\d+(?:\.\d+)?|[A-Za-z]+|[-+*/(){},$])")


class FormulaError(ValueError):
    """A formula can't be parsed or evaluated."""


@dataclass(frozen=True, slots=True)
class HostSpec:
    """The properties of an instance's host that a formula can use."""

    memory_bytes: int
    vcpus: int
    port: int = 5432


SAMPLE_HOST = HostSpec(memory_bytes=1 << 34, vcpus=2)
"""An arbitrary host, for checking that a formula can be evaluated."""


def is_formula(value: str) -> bool:
    """Return whether `value` is written as a formula rather than as a plain value."""
    return "{" in value or any(value.upper().startswith(f"{name}(") for name in FUNCTIONS)


def evaluate_formula(formula: str, host: HostSpec) -> int:
    """Return the result of `formula` on `host`, rounded down. Raises FormulaError."""
    parser = _FormulaParser(_tokenize(formula), host)
    try:
        result = parser.parse_formula()
        parser.expect_end()
        return math.floor(result)
    except (ZeroDivisionError, OverflowError, RecursionError, ValueError) as error:
        raise FormulaError(f"cannot evaluate {formula}") from error


def _tokenize(formula: str) -> list[str]:
    tokens: list[str] = []
    position = 0
    text = formula.rstrip()
    while position < len(text):
        match = TOKEN_PATTERN.match(text, position)
        if match is None:
            raise FormulaError(f"cannot parse {formula}")
        tokens.append(match[1])
        position = match.end()
    return tokens


class _FormulaParser:
    def __init__(self, tokens: list[str], host: HostSpec) -> None:
        self._tokens = tokens
        self._position = 0
        self._variables: Mapping[str, float] = {
            "DBInstanceClassMemory": host.memory_bytes,
            "DBInstanceVCPU": host.vcpus,
            "EndPointPort": host.port,
        }

    def parse_formula(self) -> float:
        token = self._next_token()
        if token.upper() in FUNCTIONS:
            self._expect("(")
            arguments = [self.parse_formula()]
            while self._peek() == ",":
                self._next_token()
                arguments.append(self.parse_formula())
            self._expect(")")
            return FUNCTIONS[token.upper()](arguments)
        if token == "$":
            self._expect("{")
            token = "{"
        if token == "{":
            value = self._parse_sum()
            self._expect("}")
            return value
        return -self.parse_formula() if token == "-" else _parse_number(token)

    def expect_end(self) -> None:
        if self._peek() is not None:
            raise FormulaError(f"unexpected token {self._peek()}")

    def _parse_sum(self) -> float:
        value = self._parse_product()
        while self._peek() in ("+", "-"):
            value = (
                value + self._parse_product() if self._next_token() == "+" else value - self._parse_product()
            )
        return value

    def _parse_product(self) -> float:
        value = self._parse_factor()
        while self._peek() in ("*", "/"):
            value = (
                value * self._parse_factor() if self._next_token() == "*" else value / self._parse_factor()
            )
        return value

    def _parse_factor(self) -> float:
        token = self._next_token()
        if token == "log":
            self._expect("(")
            value = math.log2(self._parse_sum())
            self._expect(")")
            return value
        if token == "(":
            value = self._parse_sum()
            self._expect(")")
            return value
        if token in self._variables:
            return self._variables[token]
        return _parse_number(token)

    def _peek(self) -> str | None:
        return self._tokens[self._position] if self._position < len(self._tokens) else None

    def _next_token(self) -> str:
        token = self._peek()
        if token is None:
            raise FormulaError("unexpected end of formula")
        self._position += 1
        return token

    def _expect(self, expected: str) -> None:
        token = self._next_token()
        if token != expected:
            raise FormulaError(f"expected {expected}, found {token}")


def _parse_number(token: str) -> float:
    try:
        return float(token)
    except ValueError:
        raise FormulaError(f"unexpected token {token}") from None
