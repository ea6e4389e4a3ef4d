"""Tests that the API models' Java regular expressions match correctly and quickly in Python."""

import random
import re
import time
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.codec.validation import compile_java_pattern, matches_java_pattern
from aurora_lab.emulator.controlplane.api.models import service_model
from support.api.stub_server import NATIVE_SERVICES

pytestmark = pytest.mark.extended

IDENTIFIER_PATTERN = "[a-zA-Z](?:-?[a-zA-Z0-9]+)*"


def model_patterns() -> dict[str, int]:
    """Map each pattern of the native services to the maximum length of the values that it validates."""
    max_lengths: dict[str, int] = {}
    for service in NATIVE_SERVICES:
        model = service_model(service)
        for name in model.shape_names:
            shape: Any = model.shape_for(name)
            if pattern := shape.metadata.get("pattern"):
                longest = shape.metadata.get("max", 10_000)
                max_lengths[pattern] = max(longest, max_lengths.get(pattern, 0))
    return max_lengths


def test_every_model_pattern_compiles_in_python() -> None:
    assert len(model_patterns()) > 20
    assert [pattern for pattern in model_patterns() if compile_java_pattern(pattern) is None] == []


@pytest.mark.parametrize("pattern", model_patterns())
def test_model_pattern_has_no_catastrophic_backtracking(pattern: str) -> None:
    longest = min(model_patterns()[pattern], 30_000)
    prefixes = [
        "",
        "arn:",
        "arn:aws:rds:us-west-2:123456789012:cluster:",
        "db.",
        "com.amazonaws.",
        "/aws/",
        "default",
    ]
    fillings = ["a", "a-", "-", "9", "a.", "/a", ":", " ", "_", "A0", "--", "é", "\n"]
    started = time.process_time()
    for prefix in prefixes:
        for filling in fillings:
            text = (prefix + filling * longest)[: longest - 1]
            for suffix in ("!", "\x00", "-", "a", ""):
                matches_java_pattern(pattern, text + suffix)
    assert time.process_time() - started < 5.0


@pytest.mark.parametrize(
    ("pattern", "value", "matches"),
    [
        (IDENTIFIER_PATTERN, "a-b-c1", True),
        (IDENTIFIER_PATTERN, "a", True),
        (IDENTIFIER_PATTERN, "a--b", False),
        (IDENTIFIER_PATTERN, "a-", False),
        (IDENTIFIER_PATTERN, "-a", False),
        ("[a-z](?:-?[a-z0-9]+){0,15}", "a" + "-b" * 15, True),
        ("[a-z](?:-?[a-z0-9]+){0,15}", "a" + "-b" * 16, False),
        (r"\p{Print}+", "all of this ~", True),
        (r"\p{Print}+", "é", False),
        (r"[\u0020-\uD7FF\uE000-\uFFFD\uD800\uDC00-\uDBFF\uDFFF\r\n\t]*", "cluster:c 😀", True),
        (r"[\u0020-\uD7FF\uE000-\uFFFD\uD800\uDC00-\uDBFF\uDFFF\r\n\t]*", "\x01", False),
        ("[a-z0-9]{26}", "a" * 26 + "\n", False),
        (r"\p{NoSuchClass}", "anything", True),
    ],
)
def test_java_pattern_accepts_valid_and_rejects_invalid_values(
    pattern: str, value: str, matches: bool
) -> None:
    assert matches_java_pattern(pattern, value) is matches


def test_possessive_rewrite_matches_same_strings_as_original_pattern() -> None:
    rng = random.Random(5)
    for _ in range(3000):
        text = "".join(rng.choice("aZ0-!") for _ in range(rng.randint(0, 9)))
        assert matches_java_pattern(IDENTIFIER_PATTERN, text) is bool(
            re.fullmatch(IDENTIFIER_PATTERN, text)
        ), text
