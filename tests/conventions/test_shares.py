"""Tests of how the suite is split into shares, which CI runs in turn."""

from __future__ import annotations

from collections import Counter
from types import SimpleNamespace
from typing import Any

import pytest

from support.plugins.ci_only import deselect_ci_tests
from support.plugins.shares import NOTEBOOK_RUN_FIXTURES, InvalidShareError, parse_share, select_share

LESSONS = "tests/lessons/test_lessons.py"


def stub_item(nodeid: str, fixture: str, scope: str = "session") -> Any:
    fixture_info = SimpleNamespace(name2fixturedefs={fixture: [SimpleNamespace(scope=scope)]})
    return SimpleNamespace(nodeid=nodeid, fixturenames=[fixture], _fixtureinfo=fixture_info)


SOLVED_RUN, *_, CONTAINER_RUN = NOTEBOOK_RUN_FIXTURES
ITEMS = [
    *(
        stub_item(f"{LESSONS}::test_solution_passes_with_full_points[{n:02}-{n:02}.1]", SOLVED_RUN)
        for n in range(14)
    ),
    *(stub_item(f"{LESSONS}::test_a_wrong_answer_fails[{n:02}-{n:02}.1]", SOLVED_RUN) for n in range(14)),
    *(stub_item(f"{LESSONS}::test_on_containers[{n:02}]", CONTAINER_RUN) for n in range(14)),
    *(stub_item(f"region/test_{name}.py::test_{n}", "shop", "module") for name in "abcdef" for n in range(3)),
    *(stub_item(f"programs/test_long.py::test_{n}", "tmp_path", "function") for n in range(8)),
]


def test_shares_contain_every_test_exactly_once() -> None:
    shares = []
    for number in range(1, 5):
        items = list(ITEMS)
        deselected = select_share(items, f"{number}/4")
        assert len(items) + len(deselected) == len(ITEMS)
        shares.append(items)
    assert sorted(each.nodeid for share in shares for each in share) == sorted(each.nodeid for each in ITEMS)
    assert all(share for share in shares)


def test_tests_with_common_lesson_run_or_module_fixture_stay_in_one_share() -> None:
    items = list(ITEMS)
    select_share(items, "2/4")
    node_ids = {each.nodeid for each in items}
    for number in range(14):
        related = [each.nodeid for each in ITEMS if f"[{number:02}-" in each.nodeid]
        assert len(node_ids.intersection(related)) in (0, 2)
    for name in "abcdef":
        related = [each.nodeid for each in ITEMS if f"test_{name}.py" in each.nodeid]
        assert len(node_ids.intersection(related)) in (0, 3)


@pytest.mark.parametrize("number", range(1, 5))
def test_independent_tests_are_spread_evenly_over_shares(number: int) -> None:
    items = list(ITEMS)
    select_share(items, f"{number}/4")
    assert sum("test_long.py" in each.nodeid for each in items) == 2


@pytest.mark.parametrize("text", ["", "2", "0/4", "5/4", "1/0", "a/b", "1/2/3"])
def test_invalid_share_option_is_rejected_with_example(text: str) -> None:
    with pytest.raises(InvalidShareError, match="as --share=2/4"):
        parse_share(text)


class MarkedItem:
    """A test with one mark that shares no fixture."""

    fixturenames = ()
    _fixtureinfo = SimpleNamespace(name2fixturedefs={})

    def __init__(self, nodeid: str, mark: str = "ci", **options: int) -> None:
        self.nodeid = nodeid
        self.mark = getattr(pytest.mark, mark)("slow", **options).mark

    def get_closest_marker(self, name: str) -> pytest.Mark | None:
        return self.mark if name == self.mark.name else None


def selected(items: list[Any], share: str | None) -> list[str]:
    config: Any = SimpleNamespace(
        stash={},
        args=[],
        option=SimpleNamespace(markexpr=""),
        hook=SimpleNamespace(pytest_deselected=lambda **_: None),
    )
    remaining = list(items)
    deselect_ci_tests(config, remaining, share)
    return [each.nodeid for each in remaining]


def test_every_argument_of_ci_mark_sets_run_frequency() -> None:
    items = [MarkedItem("always", every=1), MarkedItem("often", every=3), MarkedItem("seldom")]
    runs = Counter(name for number in range(1, 31) for name in selected(items, f"{number}/30"))
    assert runs == {"always": 30, "often": 10, "seldom": 1}
    assert selected(items, "1/1") == ["always", "often", "seldom"]
    assert selected(items, None) == []


@pytest.mark.parametrize(("uid", "expected"), [(0, "root"), (1000, "not_root")])
def test_root_and_not_root_marks_select_tests_by_effective_uid(
    monkeypatch: pytest.MonkeyPatch, uid: int, expected: str
) -> None:
    monkeypatch.setattr("os.geteuid", lambda: uid)
    assert selected([MarkedItem(mark, mark) for mark in ("root", "not_root")], None) == [expected]
