"""Tests of evaluating the formulas in parameter values."""

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.emulator.controlplane.parameters.formulas import (
    FormulaError,
    HostSpec,
    evaluate_formula,
    is_formula,
)

GIB = 1 << 30
LARGE = HostSpec(memory_bytes=16 * GIB, vcpus=2)


@pytest.mark.parametrize(
    ("formula", "value"),
    [
        ("LEAST({DBInstanceClassMemory/9531392},5000)", 1802),
        ("least({DBInstanceClassMemory/9531392}, 5000)", 1802),
        ("GREATEST(${DBInstanceVCPU*2},8)", 8),
        ("SUM({DBInstanceClassMemory/12038},-50003)", 16 * GIB // 12038 - 50003),
        ("GREATEST({log(DBInstanceClassMemory/21474836480)*600},200)", 200),
        ("{DBInstanceClassMemory/32768}", 524288),
        ("{(1+2)*3-4/2}", 7),
        ("{log(8)}", 3),
        ("{EndPointPort}", 5432),
        ("LEAST(GREATEST(1,2),3)", 2),
    ],
)
def test_valid_formula_evaluates_to_expected_integer(formula: str, value: int) -> None:
    assert is_formula(formula)
    assert evaluate_formula(formula, LARGE) == value


def test_max_connections_formula_is_capped_at_5000_for_large_host() -> None:
    assert evaluate_formula("LEAST({DBInstanceClassMemory/9531392},5000)", HostSpec(1024 * GIB, 128)) == 5000


@pytest.mark.parametrize(
    "text",
    [
        "",
        "{",
        "}",
        "{}",
        "LEAST(",
        "LEAST()",
        "{1/0}",
        "{log(0)}",
        "{log(-1)}",
        "{1}{2}",
        "{Memory}",
        "LEAST({1},)",
        "{1e5}",
        "__import__('os')",
        "(" * 10_000,
        "{" + "9" * 400 + "}",
        "{1;2}",
    ],
)
def test_malformed_formula_raises_formula_error(text: str) -> None:
    with pytest.raises(FormulaError):
        evaluate_formula(text, LARGE)


def test_plain_value_is_not_formula() -> None:
    assert not is_formula("8192")
    assert not is_formula("least")


@given(st.text(alphabet="{}()+-*/,$0123456789.LEASTGRUMlogDBInstanceClassMemory ", max_size=60))
def test_random_text_evaluates_to_integer_or_raises_formula_error(text: str) -> None:
    with suppress(FormulaError):
        assert isinstance(evaluate_formula(text, LARGE), int)
