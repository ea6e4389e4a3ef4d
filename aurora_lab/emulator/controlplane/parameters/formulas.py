"""Evaluates parameter formulas such as `LEAST({DBInstanceClassMemory/9531392},5000)`.

    formula  = function "(" formula {"," formula} ")" | "{" sum "}" | "$" "{" sum "}" | number
    function = LEAST | GREATEST | SUM
    sum      = product {("+" | "-") product}
    product  = factor {("*" | "/") factor}
    factor   = number | variable | "(" sum ")" | "log" "(" sum ")"

`log` is the base-2 logarithm. The result is rounded down to an integer, as the parameters require.
"""

import math
import re
from collections import deque
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from operator import add, mul, sub, truediv

FUNCTIONS: Mapping[str, Callable[[list[float]], float]] = {"LEAST": min, "GREATEST": max, "SUM": sum}
OPERATORS: Mapping[str, Callable[[float, float], float]] = {"+": add, "-": sub, "*": mul, "/": truediv}
TOKEN_PATTERN = re.compile(r"\d+(?:\.\d+)?|[A-Za-z]+|\S")
END = ""
"""The token after the last one."""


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
    parser = _FormulaParser(TOKEN_PATTERN.findall(formula), host)
    try:
        result = parser.parse_formula()
        parser.expect(END)
        return math.floor(result)
    except (ZeroDivisionError, OverflowError, RecursionError, ValueError) as error:
        raise FormulaError(f"cannot evaluate {formula}") from error


class _FormulaParser:
    def __init__(self, tokens: list[str], host: HostSpec) -> None:
        self._tokens = deque([*tokens, END])
        self._variables: Mapping[str, float] = {
            "DBInstanceClassMemory": host.memory_bytes,
            "DBInstanceVCPU": host.vcpus,
            "EndPointPort": host.port,
        }

    def parse_formula(self) -> float:
        token = self._tokens.popleft()
        if token.upper() in FUNCTIONS:
            self.expect("(")
            arguments = [self.parse_formula()]
            while self._tokens[0] == ",":
                self._tokens.popleft()
                arguments.append(self.parse_formula())
            self.expect(")")
            return FUNCTIONS[token.upper()](arguments)
        if token == "$":
            self.expect("{")
            token = "{"
        if token == "{":
            value = self._parse_sum()
            self.expect("}")
            return value
        return -self.parse_formula() if token == "-" else float(token)

    def _parse_sum(self) -> float:
        return self._parse_operations(("+", "-"), self._parse_product)

    def _parse_product(self) -> float:
        return self._parse_operations(("*", "/"), self._parse_factor)

    def _parse_operations(self, symbols: Collection[str], parse_operand: Callable[[], float]) -> float:
        value = parse_operand()
        while self._tokens[0] in symbols:
            operator = OPERATORS[self._tokens.popleft()]
            value = operator(value, parse_operand())
        return value

    def _parse_factor(self) -> float:
        token = self._tokens.popleft()
        if token == "log":
            self.expect("(")
            value = math.log2(self._parse_sum())
            self.expect(")")
            return value
        if token == "(":
            value = self._parse_sum()
            self.expect(")")
            return value
        if token in self._variables:
            return self._variables[token]
        return float(token)

    def expect(self, expected: str) -> None:
        token = self._tokens.popleft()
        if token != expected:
            raise FormulaError(f"expected {expected}, found {token}")
