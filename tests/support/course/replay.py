"""Runs a check on a recorded answer, as it is or with some responses edited."""

import time
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

import pytest
import time_machine

from aurora_lab.common import timeouts
from aurora_lab.course.checking import verdicts
from aurora_lab.course.exercises import Exercise, load_lesson
from aurora_lab.course.places import find_places
from support.course import recordings

Edits = Mapping[str, Callable[[Any], Any]]
"""Maps a part of a call's text, such as `alarm(` or `from loans`, to a function from its response to a new one."""


def replay(exercise: Exercise, case: recordings.Case) -> verdicts.Verdict:
    """Run the check at the time of the recording, on a clock that only its sleeps advance."""
    with time_machine.travel(case.at, tick=False) as clock, pytest.MonkeyPatch.context() as patch:
        for module in (time, timeouts, verdicts):
            patch.setattr(module, "sleep", clock.shift)
        for module in (time, timeouts):
            patch.setattr(module, "monotonic", time.time)
        return verdicts.run_check(exercise, recordings.ReplayView(exercise.lesson, case.calls), case.evidence)


def replay_edited(
    exercise_id: str, edits: Edits, answer: str = recordings.SOLUTION, **evidence: Any
) -> verdicts.Verdict:
    """Replay the solution or a wrong `answer` with edited responses. `evidence` replaces the answer's variables."""
    case = recordings.load_case(exercise_id, answer)
    for text, edit in edits.items():
        calls = [call for call in case.calls if text in call]
        assert calls, f"{text!r} is in none of the recorded calls: {list(case.calls)}"
        for call in calls:
            case.calls[call] = [recordings.encode(edit(recordings.decode(each))) for each in case.calls[call]]
    case.evidence = {**case.evidence, **evidence}
    return replay(_load_exercise(exercise_id), case)


def assert_card_is_complete(verdict: verdicts.Verdict) -> None:
    """Every card says what the check saw, and a failure's also says what it expected."""
    assert verdict.seen, verdict
    assert verdict.passed or verdict.expected, verdict
    assert verdict.explanation != "None", verdict


@cache
def _load_exercise(exercise_id: str) -> Exercise:
    return load_lesson(find_places().checks_path(exercise_id.partition(".")[0]))[exercise_id]
