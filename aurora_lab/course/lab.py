"""The notebook's side of the course: `from aurora_lab import lab`.

Importing it leads this kernel to the local region (and starts the region where none runs). Most methods show
a card, and none of those raises at a learner. `lab.cluster(…)` and the experiments are in `scenarios/`.
"""

from __future__ import annotations

import contextlib
import functools
import os
import sys
from collections.abc import Callable, Mapping
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from aurora_lab.course.cards import Card, Mood, ShownCard, not_yours, passing
from aurora_lab.course.checker import CHECK_BROKE, REGION_GONE, Checker, CheckerGoneError
from aurora_lab.course.facts import UnknownFactError, facts
from aurora_lab.course.places import CourseError, Entry, find_places, read_catalog
from aurora_lab.course.progress import LessonRecord, NotPlainError, Progress, how_far, plain, progress_card
from aurora_lab.course.real_aws.cells import RealAws, RealAwsCells, to_stdout
from aurora_lab.course.real_aws.plan import BUDGET, HOURS
from aurora_lab.course.real_aws.session import REGION, RealAwsError, real_session
from aurora_lab.course.region_view import DNS_TTL_SECONDS
from aurora_lab.course.resume import by_checkpoint, resume
from aurora_lab.course.review import ask_here, solved
from aurora_lab.course.scenarios.all import ExperimentCluster
from aurora_lab.course.scenarios.drill import drill_cell
from aurora_lab.course.scenarios.errands import Errands, MySqlErrands
from aurora_lab.course.scenarios.incidents import cause
from aurora_lab.course.surroundings import enter_region, say
from aurora_lab.course.views.live_map import LiveMap, LiveMaps
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.home import Home, default_home

if TYPE_CHECKING:
    from aurora_lab.course.views.bill_picture import ClusterBill

RAISE_VARIABLE = "AURORA_LAB_CHECKS"
"""If it's `raise`, failed checks raise an exception, for tools that notice nothing else, such as nbgrader."""
Shown = Callable[..., Any]


class CheckFailedError(Exception):
    """A check failed, and a tool needs an exception."""

    def _render_traceback_(self) -> list[str]:
        """IPython shows only the card."""
        return [f"{type(self).__name__}:{self}"]


def _card_instead_of_error(method: Shown) -> Shown:
    """Make a method return a card if something is wrong, so that learners see no traceback."""

    @functools.wraps(method)
    def careful(self: Lab, *args: Any, **named: Any) -> Any:
        try:
            card = method(self, *args, **named)
        except (CourseError, CheckerGoneError, NotPlainError, RealAwsError, RegionError) as error:
            card = Card(Mood.FAIL, str(error))
        except OSError as error:
            card = Card(Mood.FAIL, f"The lab's own files cannot be used: {error}")
        if getattr(card, "mood", None) is Mood.FAIL and os.environ.get(RAISE_VARIABLE) == "raise":
            raise CheckFailedError(f"\n{card!r}")
        return card

    return careful


NO_HINT_HELPS = ("no-cluster", "not-available", "database-refused", REGION_GONE, CHECK_BROKE)
"""Mistakes that aren't about the exercise, so that a hint would be wasted."""


class Lab(Errands, MySqlErrands):
    """One kernel's lab. Use `from aurora_lab import lab`, which makes the one instance."""

    def __init__(
        self,
        home: Home,
        namespace: Callable[[], Mapping[str, Any]],
        checker: Checker,
        for_hints: Callable[[str], str] = lambda exercise: f'Stuck? `lab.hint("{exercise}")` helps.',
    ) -> None:
        self._home = home
        self._for_hints = for_hints
        self._namespace = namespace
        self._checker = checker
        self._about: dict[str, dict[str, Any]] = {}
        self._maps = LiveMaps(lambda: client.fetch_live_state(self._shown))
        self._shown = home
        """The home with the Region that maps show."""
        self.real_aws = RealAwsCells(run=_run_cell, say=to_stdout)

    def __repr__(self) -> str:
        return (
            "The lab. lab.check('05.1') checks an exercise, lab.hint('05.1') gives a hint, "
            "lab.predict('05.1', 'a') notes a prediction, lab.map() shows the region, "
            "lab.progress() shows what is done, lab.fact('3.11') shows where a fact comes from."
        )

    @_card_instead_of_error
    def check(self, exercise: str) -> Card:
        """Check an exercise against the region, and say what was seen."""
        about = self._exercise(exercise)
        record = self._record(exercise)
        record.answer(exercise, self._variables(about))
        evidence = record.entry(exercise).get("evidence", {})
        verdict = self._checker.request(op="check", exercise=exercise, evidence=evidence)
        if verdict["passed"]:
            if by_checkpoint(exercise):
                return not_yours(self._passed(about, record, verdict))
            record.passed(exercise)
            solved(self._home, exercise)
            return self._passed(about, record, verdict)
        record.failed(exercise, verdict["name"])
        return self._failed(about, record, verdict)

    @_card_instead_of_error
    def hint(self, exercise: str) -> Card:
        """Show the next hint of an exercise; after the last one, the last one again."""
        about = self._exercise(exercise)
        title = f"{about['id']} {about['title']}"
        return Card(Mood.NOTE, title, (self._next_hint(about, self._record(exercise)),))

    @_card_instead_of_error
    def predict(self, exercise: str, letter: str) -> Card:
        """Note the learner's prediction, once, before the experiment."""
        about = self._exercise(exercise)
        record = self._record(exercise)
        chosen = str(letter).strip().lower()
        if not about["letters"]:
            return Card(Mood.NOTE, f"Exercise {exercise} doesn't ask for a prediction.")
        if len(chosen) != 1 or chosen not in about["letters"]:
            return Card(Mood.NOTE, f"Choose one of {', '.join(about['letters'])} and run the cell again.")
        if "passed" in (entry := record.entry(exercise)) and "prediction" not in entry:
            return Card(Mood.NOTE, "You have seen the experiment already. Predict the next one.")
        if (standing := record.predict(exercise, chosen)) != chosen:
            return Card(Mood.NOTE, f"Your first prediction, {standing}, stands. Now do the experiment.")
        return Card(Mood.NOTE, f"Noted: {chosen}. Now do the experiment.")

    @_card_instead_of_error
    def answer(self, exercise: str, **evidence: Any) -> Card:
        """Keep evidence for a check, as `lab.answer("05.6", names=names)`."""
        self._exercise(exercise)
        self._record(exercise).answer(
            exercise, {name: plain(value, name) for name, value in evidence.items()}
        )
        return Card(Mood.NOTE, f"Noted for {exercise}: {', '.join(evidence) or 'nothing'}.")

    @_card_instead_of_error
    def progress(self) -> Card:
        """Show what is done of each lesson."""
        return progress_card(read_catalog(find_places().lessons), Progress(self._home))

    @_card_instead_of_error
    def review(self) -> None:
        """Ask the questions that are due again, below the cell."""

        ask_here(self._home)

    @_card_instead_of_error
    def fact(self, number: str | float, *more: str | float) -> Card:
        """Show a row of the fact table with its source: `lab.fact("3.11")` for what is cited as [3.11]."""
        if more:
            return Card(Mood.NOTE, f'One row at a time, each in a cell of its own: lab.fact("{number}")')
        table = facts()
        try:
            return table.get(str(number)).card(table.keys)
        except UnknownFactError as error:
            return Card(Mood.NOTE, str(error))

    @_card_instead_of_error
    def map(self, cluster: str | None = None, region: str = "") -> LiveMap | Card:
        """A map of the region's clusters (or of one), or of another AWS Region's. In a notebook the newest is live."""
        self._shown = Home(self._home.folder)
        self._shown.region = region
        drawn = self._maps.map(cluster)
        if cluster is not None and not drawn.found:
            return Card(Mood.NOTE, f"There is no cluster {cluster} in the region.")
        return drawn

    @_card_instead_of_error
    def bill(self, cluster: str, since: datetime | None = None) -> ClusterBill | Card:
        """What a cluster has done, since a moment or since it was made, at AWS's prices; as `aurora-lab bill`."""
        # A kernel that asks for no bill starts sooner.
        from aurora_lab.course.views.bill_picture import cluster_bill  # noqa: PLC0415
        from aurora_lab.emulator.client.metering import UnknownClusterError  # noqa: PLC0415
        from aurora_lab.models.price_book import PriceBookError, price_book  # noqa: PLC0415

        try:
            return cluster_bill(self._home, cluster, price_book(), since=since)
        except (PriceBookError, UnknownClusterError) as error:
            return Card(Mood.NOTE, str(error))

    def fault(self, kind: str, name: str, action: str | None = None, cluster: str | None = None) -> Card:
        """Break something on purpose, or bring it back with the action `undo`; as `aurora-lab fault` does.

        `kind` is instance, az, storage-node, region, network or dns; `action` kill, pause, cut, destroy, keep or undo.
        In a notebook, its card is shown right away, wherever in a cell the call is.
        """
        card: Card = self._fault(kind, name, action, cluster)
        if (shell := _shell()) is None:
            return card
        shell.display_pub.publish(card.bundle())
        return ShownCard(card.mood, card.title, card.rows)

    @_card_instead_of_error
    def _fault(self, kind: str, name: str, action: str | None = None, cluster: str | None = None) -> Card:
        return cause(self._home, kind, name, action, cluster)

    @_card_instead_of_error
    def clock(self, scale: float) -> Card:
        """Let durations that AWS documents pass `scale` times as fast; as `aurora-lab start --scale` does.

        A grader's clock stays as it is: a submission does not set it.
        """
        info = self._home.info()
        if info is not None and not info.token:
            now, stays = client.clock_scale(self._home), ", and only the grader can change it"
        else:
            now, stays = client.call_lab_api(self._home, "scale", {"scale": scale})["scale"], ""
        times = "" if now == 1 else f"{now:g} times "
        return Card(Mood.NOTE, f"The lab clock runs {times}as fast as AWS's{stays}.")

    @_card_instead_of_error
    def resume(self, lesson: str = "") -> Card:
        """After a restart of the kernel: define again what the lesson had defined where you were."""
        return resume(self._home, lesson, _shell())

    def cluster(self, name: str, region: str | None = None) -> ExperimentCluster:
        """A cluster by its name, with what lessons do to one: add an instance, wait, ask the writer, delete it."""
        return ExperimentCluster(name, region, self.dns_ttl, self._fault)

    def minute(self) -> float:
        """How long a minute of AWS's documentation takes here, in real seconds: it passes by the lab clock."""
        return self._real(60.0)

    def dns_ttl(self) -> float:
        """How long a DNS answer lives here, in real seconds: 5 s on AWS, less by the lab clock's scale."""
        return self._real(DNS_TTL_SECONDS)

    @property
    def aws(self) -> RealAws:
        """A real AWS account, for `%%real_aws` cells. Raises RealAwsError where none was asked for."""
        return self.real_aws.aws

    @_card_instead_of_error
    def use_real_aws(
        self, profile: str, region: str = REGION, budget: float = BUDGET, hours: float = HOURS
    ) -> Card:
        """From now on the `%%real_aws` cells of this kernel run, on the account of `profile`, and cost money.

        `budget` is the most that a lesson may cost, in dollars, until it expires, `hours` after it was begun.
        """
        account = RealAws(real_session(profile, region), hours=hours, budget=budget)
        caller = account.caller()
        self.real_aws.allow(account)
        return Card(
            Mood.NOTE,
            f"%%real_aws cells now use your AWS account {caller.account}, in {region}.",
            (("As", caller.arn), ("Budget", f"${budget:.2f} per lesson, within {hours:g} h")),
        )

    @_card_instead_of_error
    def follow(self, lesson: str) -> None:
        """From now on, note the variables that this lesson's checks want after each cell."""
        self.exercises(lesson)

    def exercises(self, lesson: str) -> list[dict[str, Any]]:
        """What is told of each exercise of a lesson. Raises CourseError, CheckerGoneError."""
        for item in self._checker.request(op="about", lesson=lesson)["exercises"]:
            self._about[item["id"]] = item
        return [item for item in self._about.values() if item["id"].startswith(f"{lesson}.")]

    def notice(self, *_: object) -> None:
        """After a cell: keep the variables that are evidence, for those who check from outside the notebook."""
        for about in self._about.values():
            there = {name: value for name in about["variables"] if (value := self._value(name)) is not None}
            with contextlib.suppress(NotPlainError, OSError):
                found = {name: plain(value, name) for name, value in there.items()}
                record = self._record(about["id"])
                kept = record.entry(about["id"]).get("evidence", {}) if found else {}
                if any(kept.get(name) != value for name, value in found.items()):
                    record.answer(about["id"], found)

    # Used by several methods.

    def _real(self, seconds: float) -> float:
        """Convert seconds in AWS's documentation to real seconds here."""
        try:
            return seconds / client.clock_scale(self._home)
        except RegionError as error:
            say(error)
            return seconds

    def _exercise(self, identifier: str) -> dict[str, Any]:
        if identifier not in self._about:
            self.exercises(str(identifier).partition(".")[0])
        if identifier not in self._about:
            known = ", ".join(sorted(self._about))
            raise CourseError(f"There is no exercise {identifier!r}. This lesson has {known}.")
        return self._about[identifier]

    def _record(self, exercise: str) -> LessonRecord:
        return LessonRecord(self._home, exercise.partition(".")[0])

    def _variables(self, about: Mapping[str, Any]) -> dict[str, Any]:
        """The current values of the notebook's variables that are evidence; None for a missing one."""
        return {name: plain(self._value(name), name) for name in about["variables"]}

    def _value(self, name: str) -> Any:
        """A variable's value; None if it's missing, or still has the lesson's dots."""
        value = self._namespace().get(name)
        return None if value is ... else value

    def _passed(self, about: Mapping[str, Any], record: LessonRecord, verdict: Mapping[str, Any]) -> Card:
        rows = [("Seen", verdict["seen"])]
        prediction = record.entry(about["id"]).get("prediction")
        if about["why"]:
            lead = (
                "You predicted that."
                if prediction == about["right"]
                else f"You predicted {prediction}; the answer is {about['right']}."
                if prediction
                else f"The answer is {about['right']}."
            )
            rows.append(("Prediction", f"{lead} {about['why']}"))
        rows += self._how_far(about["id"].partition(".")[0])
        return Card(Mood.PASS, passing(about["id"], about["title"]), tuple(rows), passed=True)

    def _how_far(self, lesson: str) -> list[tuple[str, str]]:
        """How much of a lesson is done, and what is next."""
        done = Progress(self._home).done()
        of_lesson = (entry for entry in read_catalog(find_places().lessons) if entry.number == lesson)
        known = tuple(name for name in self._about if name.startswith(f"{lesson}."))
        entry = next(of_lesson, None) or Entry(lesson, "", 0, known, Path())
        handing_in = (
            "Handing this notebook in? Try it first as a grader would: press the Points button above it, or run "
            f"`aurora-lab points {lesson}`."
        )
        return [("Lesson", how_far(entry, done)), *([] if entry.due(done) else [("", handing_in)])]

    def _failed(self, about: Mapping[str, Any], record: LessonRecord, verdict: Mapping[str, Any]) -> Card:
        rows = [("Seen", verdict["seen"]), ("Expected", verdict["expected"])]
        passed = [name for name, entry in record.all().items() if "passed" in entry]
        if about["id"] in sorted(passed, key=lambda name: (len(name), name))[:-1]:
            later = "Has a later exercise changed this since you solved it? Then there's nothing to fix."
            rows.append(("Why", f"{later} If not: {verdict['explanation']}".removesuffix(" If not: ")))
        elif verdict["explanation"]:
            rows.append(("Why", verdict["explanation"]))
        if self._namespace() and "boto3" not in self._namespace():  # which every lesson imports at its top
            rows.append(("Restarted?", "`lab.resume()` restores what this kernel has forgotten."))
        # Offered, not shown, so that learners can think first.
        if verdict["name"] not in NO_HINT_HELPS:
            all_seen = record.entry(about["id"]).get("hints", 0) >= about["hints"]
            more = f"You've seen them all. {self._for_solution(about['id'])}"
            rows.append(("Hint", more if all_seen else self._for_hints(about["id"])))
        how = "solved before, but not anymore" if "passed" in record.entry(about["id"]) else "not yet"
        return Card(Mood.FAIL, f"{about['id']} {about['title']}: {how}", tuple(rows))

    def _for_solution(self, exercise: str, /) -> str:
        """How to see a solution from here."""
        return f"To see a solution, run `aurora-lab watch {exercise.partition('.')[0]}` in a terminal."

    def _next_hint(self, about: Mapping[str, Any], record: LessonRecord) -> tuple[str, str]:
        number = record.hint(about["id"], about["hints"])
        hint = self._checker.request(op="hint", exercise=about["id"], number=number)
        return (f"Hint {number + 1} of {about['hints']}", hint["hint"])


def _shell() -> Any:
    """The notebook's IPython, or None."""
    ipython = sys.modules.get("IPython")
    return None if ipython is None else ipython.get_ipython()


def _namespace() -> Mapping[str, Any]:
    """The notebook's variables; outside a notebook, none."""
    shell = _shell()
    return {} if shell is None else dict(shell.user_ns)


def _run_cell(source: str) -> None:
    """Run the body of a cell in the notebook."""
    shell = _shell()
    if shell is not None:
        shell.run_cell(source).raise_error()


@functools.cache
def connect() -> Lab:
    """The kernel's one lab. Connects the environment to the region, and starts the checker in the background."""
    home = Home(default_home())
    try:
        enter_region(home, os.environ)
    except RegionError as error:
        say(f"{error} Then restart the kernel.")
    checker = Checker(home)
    try:
        checker.warm()
    except OSError as error:
        say(f"The lab's home {home.folder} cannot be used: {error}")
    lab = Lab(home, _namespace, checker)
    shell = _shell()
    if shell is not None:
        from aurora_lab.course.ipython_changes import prepare  # noqa: PLC0415 - IPython's

        prepare(shell)
        shell.register_magic_function(lab.real_aws.cell, magic_kind="cell", magic_name="real_aws")
        shell.register_magic_function(drill_cell(lab.cluster), magic_kind="cell", magic_name="drill")
        shell.events.register("post_run_cell", lab.notice)
    return lab
