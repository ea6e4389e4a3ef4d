"""Tests of how a class's members are described."""

import pytest

from aurora_lab.course.lab import Lab
from aurora_lab.course.scenarios.helpers import BackgroundStatement
from aurora_lab.manual.reference.members import find_members, render_members
from aurora_lab.testing.fixtures import Aurora, Measured

pytestmark = pytest.mark.extended


def signatures(cls: type) -> dict[str, str]:
    return {member.name: member.signature for member in find_members(cls)}


def test_signature_has_no_self_and_looks_through_decorators() -> None:
    assert signatures(Lab)["answer"] == "(exercise: str, **evidence: Any) -> Card"


def test_long_signature_has_one_parameter_per_line_and_marks_keyword_only_ones() -> None:
    assert "    half_way: Any = None,\n    *,\n    fault: str = '',\n" in signatures(Lab)["take_orders"]


def test_fields_and_properties_show_their_types() -> None:
    assert signatures(Measured).items() >= {"gap": ": float", "refused_writes": ": int"}.items()


def test_members_of_foreign_base_classes_are_left_out() -> None:
    assert list(signatures(BackgroundStatement)) == ["print_state", "run", "state"]


def test_context_manager_is_shown_in_with_statement() -> None:
    assert "```python\nwith aurora.measure():\n    ...\n```" in render_members(Aurora, "aurora", 3)
