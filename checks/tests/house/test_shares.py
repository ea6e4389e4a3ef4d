"""The shares of the tests that CI takes in turn: together they are all, and what belongs together stays so."""

from __future__ import annotations

from collections import Counter
from types import SimpleNamespace
from typing import Any

import pytest

from support.plugins.ci_only import deselect_ci_tests
from support.plugins.shares import InvalidShareError, parse_share, select_share


def item(nodeid: str, fixture: str, scope: str = "session") -> Any:
    known = SimpleNamespace(name2fixturedefs={fixture: [SimpleNamespace(scope=scope)]})
    return SimpleNamespace(nodeid=nodeid, fixturenames=[fixture], _fixtureinfo=known)


LESSONS = "checks/tests/course/test_lessons.py"
ITEMS = [
    *(item(f"{LESSONS}::test_the_solution_passes[{n:02}-{n:02}.1]", "proof") for n in range(14)),
    *(item(f"{LESSONS}::test_a_wrong_answer_fails[{n:02}-{n:02}.1]", "proof") for n in range(14)),
    *(item(f"{LESSONS}::test_on_containers[{n:02}]", "on_containers") for n in range(14)),
    *(item(f"region/test_{name}.py::test_{n}", "shop", "module") for name in "abcdef" for n in range(3)),
    *(item(f"programs/test_long.py::test_{n}", "tmp_path", "function") for n in range(8)),
]


def test_together_they_are_all_and_nothing_is_run_twice() -> None:
    shares = []
    for number in range(1, 5):
        mine = list(ITEMS)
        others = select_share(mine, f"{number}/4")
        assert len(mine) + len(others) == len(ITEMS)
        shares.append(mine)
    assert sorted(each.nodeid for share in shares for each in share) == sorted(each.nodeid for each in ITEMS)
    assert all(share for share in shares)


def test_tests_that_share_a_notebooks_run_or_a_files_fixture_are_in_one_share() -> None:
    mine = list(ITEMS)
    select_share(mine, "2/4")
    kept = {each.nodeid for each in mine}
    for number in range(14):
        about = [each.nodeid for each in ITEMS if f"[{number:02}-" in each.nodeid]
        assert len(kept.intersection(about)) in (0, 2)
    for name in "abcdef":
        about = [each.nodeid for each in ITEMS if f"test_{name}.py" in each.nodeid]
        assert len(kept.intersection(about)) in (0, 3)


@pytest.mark.parametrize("number", range(1, 5))
def test_tests_that_share_nothing_are_spread_evenly(number: int) -> None:
    mine = list(ITEMS)
    select_share(mine, f"{number}/4")
    assert sum("test_long.py" in each.nodeid for each in mine) == 2


@pytest.mark.parametrize("text", ["", "2", "0/4", "5/4", "1/0", "a/b", "1/2/3"])
def test_what_is_no_share_is_refused_in_a_sentence(text: str) -> None:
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
    kept = list(items)
    deselect_ci_tests(config, kept, share)
    return [each.nodeid for each in kept]


def test_every_sets_how_often_ci_runs_a_test() -> None:
    items = [MarkedItem("always", every=1), MarkedItem("often", every=3), MarkedItem("seldom")]
    runs = Counter(name for number in range(1, 31) for name in selected(items, f"{number}/30"))
    assert runs == {"always": 30, "often": 10, "seldom": 1}
    assert selected(items, "1/1") == ["always", "often", "seldom"]
    assert selected(items, None) == []


@pytest.mark.parametrize(("user", "kept"), [(0, "root"), (1000, "not_root")])
def test_user_runs_only_what_they_can(monkeypatch: pytest.MonkeyPatch, user: int, kept: str) -> None:
    monkeypatch.setattr("os.geteuid", lambda: user)
    assert selected([MarkedItem(mark, mark) for mark in ("root", "not_root")], None) == [kept]
