"""The notebook API of the course: `from aurora_lab import lab`.

Importing it connects the kernel to the local region, and starts the region if necessary. Most methods return a card,
and report errors on a card instead of raising. `lab.cluster(…)` and the experiments are in `scenarios/`.
"""

import contextlib
import functools
import os
import re
from collections.abc import Callable, Iterable
from datetime import datetime
from itertools import dropwhile
from pathlib import Path
from typing import Any

from aurora_lab.common.disk import is_disk_full_error
from aurora_lab.common.home import Home, default_home
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.checking.checker import (
    CheckerClient,
    CheckerUnavailableError,
    ExerciseMetadata,
    is_being_graded,
)
from aurora_lab.course.checking.verdicts import CHECK_CRASHED, REGION_GONE
from aurora_lab.course.checkpoints.resume import is_answered_by_checkpoint, resume_lesson
from aurora_lab.course.display.cards import (
    Card,
    CardRow,
    DisplayedCard,
    Status,
    build_not_run_card,
    format_passed_title,
    with_checkpoint_notice,
    with_outside_work_notice,
    with_replay_notice,
)
from aurora_lab.course.display.error_advice import error_code, is_already_exists_error, may_be_outage
from aurora_lab.course.display.outage_advice import outage_rows
from aurora_lab.course.display.output import ipython_shell, print_line
from aurora_lab.course.display.retry_advice import build_already_exists_card, retry_rows
from aurora_lab.course.exercises import REFUSAL_KEY, Evidence
from aurora_lab.course.facts import UnknownFactError, load_facts
from aurora_lab.course.formats.editions import RETIRED_EDITION_MESSAGE, read_edition, select_edition_of_file
from aurora_lab.course.formats.notebooks import NotebookError, cell_mark
from aurora_lab.course.kernel.cell_log import CellLog
from aurora_lab.course.kernel.definitions import Namespace
from aurora_lab.course.kernel.kernel_connection import connect_to_region, print_to_stderr
from aurora_lab.course.kernel.kernel_guard import can_undo, find_cell_runner
from aurora_lab.course.kernel.notebook_name import find_notebook_name
from aurora_lab.course.kernel.outside_work import find_outside_work
from aurora_lab.course.kernel.rerun.messages import (
    LOST_CONNECTIONS,
    MISSING_RECORDS,
    SET_UP_OFFER,
    list_losses,
)
from aurora_lab.course.kernel.rerun.position import Standing
from aurora_lab.course.lesson_notebooks import read_learner_catalog
from aurora_lab.course.overview.home_page import record_solved, refresh_home_page
from aurora_lab.course.overview.progress_cards import format_lesson_progress, lesson_card, progress_card
from aurora_lab.course.overview.review import read_prediction
from aurora_lab.course.overview.review_prompt import review_in_notebook
from aurora_lab.course.places import CatalogEntry, CourseError, CoursePaths, find_places, read_catalog
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.cell_magic import RealAwsMagic
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.plan import DEFAULT_BUDGET_DOLLARS, DEFAULT_EXPIRY_HOURS
from aurora_lab.course.real_aws.session import open_aws_session
from aurora_lab.course.records.lesson_record import InvalidEvidenceError, LessonRecord, to_json_evidence
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.records.replay_record import ReplayRecord
from aurora_lab.course.region_view import DNS_TTL_SECONDS
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.drill import build_drill_magic
from aurora_lab.course.scenarios.faults import inject_fault
from aurora_lab.course.scenarios.helpers import LabHelpers
from aurora_lab.course.scenarios.mysql_helpers import MySqlHelpers
from aurora_lab.course.views.live_map import LiveMap, LiveMapManager
from aurora_lab.course.views.map_model import LiveState
from aurora_lab.course.views.map_state import fetch_map_state
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError
lazy from aurora_lab.course.checkpoints.exercise_setup import set_up_exercise
lazy from aurora_lab.course.kernel.ipython_setup import configure_ipython
lazy from aurora_lab.course.kernel.lesson_names import hand_over
lazy from aurora_lab.course.kernel.rerun.runner import CellRunner
lazy from aurora_lab.course.views.cluster_bill import ClusterBill, compute_cluster_bill
lazy from aurora_lab.emulator.client.metering import UnknownClusterError
lazy from aurora_lab.models.price_book import PriceBookError, price_book

CHECK_MODE_ENV_VAR = "AURORA_LAB_CHECKS"
"""If set to `raise`, a failed check raises an exception, for tools such as nbgrader that detect only exceptions."""
DISK_FULL_TITLE = "The disk is full, so the lab can't save this. Free some space, and run the cell again."
LabMethod = Callable[..., Any]
CONSOLE_PAGES = ("databases", "map", "query", "snapshots", "parameter-groups", "events", "code")

MISTAKES_WITHOUT_RETRY = ("not-available", "database-refused", REGION_GONE, CHECK_CRASHED)
"""With these mistakes, the check couldn't judge the answer, so the answer may need no correction."""
IMPORTED_MODULE = re.compile(r"^import (\w+)$", re.MULTILINE)
PASSED_ANYWAY_NOTICE = "The check passed anyway, because it looks at the result and not at your code."
EARLIER_EDITION_NOTICE = (
    "The lesson has changed since you got this notebook, so this hint may use other names."
)


class CheckFailedError(Exception):
    """Raised for a failed check if `$AURORA_LAB_CHECKS` is `raise`."""

    def _render_traceback_(self) -> list[str]:
        """Make IPython show the card without a traceback."""
        return [f"{type(self).__name__}:{self}"]


def _card_instead_of_error(method: LabMethod) -> LabMethod:
    """Make a method return expected errors as a card, so that learners see no traceback."""

    @functools.wraps(method)
    def wrapper(self: Lab, *args: Any, **kwargs: Any) -> Any:
        try:
            card = method(self, *args, **kwargs)
        except (
            CourseError,
            CheckerUnavailableError,
            InvalidEvidenceError,
            RealAwsError,
            RegionError,
        ) as error:
            card = Card(Status.FAIL, str(error))
        except OSError as error:
            problem = f"The lab can't read or write its files: {error}"
            card = Card(Status.FAIL, DISK_FULL_TITLE if is_disk_full_error(error) else problem)
        if getattr(card, "status", None) is Status.FAIL and os.environ.get(CHECK_MODE_ENV_VAR) == "raise":
            raise CheckFailedError(f"\n{card!r}")
        return card

    return wrapper


class Lab(LabHelpers, MySqlHelpers):
    """The API of one kernel. `from aurora_lab import lab` creates the only instance."""

    def __init__(
        self,
        home: Home,
        namespace: Callable[[], Namespace],
        checker: CheckerClient,
        for_hints: Callable[[str], str] = lambda exercise: f'Run `lab.hint("{exercise}")`.',
    ) -> None:
        self._home = home
        self._format_hint_offer = for_hints
        self._namespace = namespace
        self._checker = checker
        self._metadata: dict[str, ExerciseMetadata] = {}
        self._cell_log = CellLog()
        self._maps = LiveMapManager(self._fetch_map_state)
        self._map_has_log_positions: bool | None = None
        self._map_lesson = ""
        self._map_home = home
        """The home that maps read from. `map` replaces it with a copy whose `region` is the AWS Region to show."""
        self.real_aws = RealAwsMagic(run=self._run_aws_cell, print_line=print_line)
        """The object behind the `%%real_aws` cell magic."""

    def __repr__(self) -> str:
        return (
            "The lab. lab.check('05.1') checks an exercise, lab.hint('05.1') gives a hint, "
            "lab.predict('05.1', 'a') records a prediction, lab.map() shows the region, "
            "lab.console() opens the console, "
            "lab.progress() shows what is done, lab.fact('3.11') shows where a fact comes from."
        )

    @_card_instead_of_error
    def check(self, exercise: str) -> Card:
        """Check an exercise against the region, and show the result."""
        metadata = self._exercise_metadata(exercise)
        record = self._lesson_record(exercise)
        runner = _find_runner()
        standing = runner.find_standing(exercise, metadata["variables"]) if runner else Standing()
        last_passed = record.entry(exercise).get("last_passed", "")
        title = f"{exercise} {metadata['title']}: {'solved earlier' if last_passed else 'not checked'}"
        if runner and standing.is_overtaken and (standing.is_edited or last_passed <= standing.answered_at):
            return runner.ask_to_go_back(exercise, title)
        if standing.is_edited or (standing.missing_lines and not standing.is_overtaken):
            return build_not_run_card(exercise, title, standing.missing_lines, standing.cells_to_run)
        record.record_evidence(exercise, self._collect_evidence(metadata))
        if is_being_graded(self._home):  # The request raises unless the check passes.
            self._checker.request(op="check", exercise=exercise)
            return Card(Status.PASS, format_passed_title(exercise, metadata["title"]), passed=True)
        evidence = record.entry(exercise).get("evidence", {})
        verdict = self._checker.request(op="check", exercise=exercise, evidence=evidence)
        if verdict["passed"]:
            return self._record_pass(metadata, record, verdict)
        if runner and standing.is_overtaken:
            return runner.ask_to_go_back(exercise, title)
        if verdict["name"] not in MISTAKES_WITHOUT_RETRY:
            self._cell_log.record_check(exercise, passed=False)
        record.record_failure(exercise, verdict["name"], verdict["seen"])
        return self._failed_card(metadata, record, verdict, standing if runner else None)

    def _record_pass(self, metadata: ExerciseMetadata, record: LessonRecord, verdict: Document) -> Card:
        """Record a pass, unless it earns no point. Return its card."""
        exercise = metadata["id"]
        runner = _find_runner()
        sources = {cell.id: cell.source for cell in runner.cells.cells.values()} if runner else {}
        if is_answered_by_checkpoint(self._open_notebook(), exercise, sources):
            return with_checkpoint_notice(self._passed_card(metadata, record, verdict))
        if "passed" not in record.entry(exercise) and ReplayRecord(self._home).has_solved(exercise):
            return with_replay_notice(self._passed_card(metadata, record, verdict), exercise)
        log = self._cell_log
        outside = find_outside_work(self._home, exercise) if log.is_answer_only_work(exercise) else []
        is_missing = bool(outside) and log.was_answer_insufficient(exercise)
        if not is_missing:
            record.record_pass(exercise, verdict["seen"])
            record_solved(self._home, exercise)
        log.record_check(exercise, passed=True)
        card = self._passed_card(metadata, record, verdict)
        return with_outside_work_notice(card, list_losses(outside), is_needed=is_missing) if outside else card

    @_card_instead_of_error
    def hint(self, exercise: str) -> Card:
        """Show the next hint of an exercise. Once all have been shown, show the last one again."""
        metadata = self._exercise_metadata(exercise)
        title = f"{exercise} {metadata['title']}"
        if not metadata["hints"]:
            return Card(Status.INFO, f"Exercise {exercise} has no hints.")
        number = self._lesson_record(exercise).advance_hint(exercise, metadata["hints"])
        hint = self._checker.request(op="hint", exercise=exercise, number=number)["hint"]
        rows = [(f"Hint {number + 1} of {metadata['hints']}", hint)]
        if self._open_edition(exercise).edition:
            rows.append(("Note", EARLIER_EDITION_NOTICE))
        return Card(Status.INFO, title, tuple(rows))

    @_card_instead_of_error
    def predict(self, exercise: str, letter: str) -> Card:
        """Record a prediction before the experiment. Only the first one counts."""
        metadata = self._exercise_metadata(exercise)
        record = self._lesson_record(exercise)
        choice = str(letter).strip().lower()
        if not metadata["letters"]:
            return Card(Status.INFO, f"Exercise {exercise} doesn't ask for a prediction.")
        if len(choice) != 1 or choice not in metadata["letters"]:
            return Card(
                Status.INFO,
                f"Choose one of {', '.join(metadata['letters'])}: click it, or put it into `choice`.",
            )
        if (entry := record.entry(exercise)).keys() & {"passed", "revealed"} and "prediction" not in entry:
            return Card(
                Status.INFO, "You've already run this experiment. Make a prediction for the next one."
            )
        if (recorded := record.record_prediction(exercise, choice)) != choice:
            return Card(
                Status.INFO,
                f"Your first prediction, {recorded}, is the one that counts. Now do the experiment.",
            )
        return Card(
            Status.INFO,
            f"You chose {choice}. You'll see the answer further down.",
        )

    @_card_instead_of_error
    def reveal(self, exercise: str) -> Card:
        """Show the answer to a prediction beside your choice. Lessons call this where an experiment ends."""
        metadata = self._exercise_metadata(exercise)
        if not metadata["letters"]:
            return Card(Status.INFO, f"Exercise {exercise} doesn't ask for a prediction.")
        record = self._lesson_record(exercise)
        record.record_reveal(exercise)
        return Card(Status.INFO, "The result", tuple(self._reveal_prediction(metadata, record)))

    @_card_instead_of_error
    def answer(self, exercise: str, **evidence: Any) -> Card:
        """Record evidence for a check, such as `lab.answer("05.6", names=names)`."""
        self._exercise_metadata(exercise)
        self._lesson_record(exercise).record_evidence(
            exercise, {name: to_json_evidence(value, name) for name, value in evidence.items()}
        )
        return Card(Status.INFO, f"Noted for {exercise}: {', '.join(evidence) or 'nothing'}.")

    @_card_instead_of_error
    def progress(self) -> Card:
        """Show how much of this lesson is done, and what is next. Outside a lesson, show all lessons."""
        catalog = self._read_learner_catalog()
        # Not every editor reveals the notebook's name. Then the lesson is the one that was checked last.
        for name in (self._open_notebook().name, *reversed(self._metadata)):
            for lesson in catalog:
                if name == (lesson.own_notebook or lesson.path.name) or name in lesson.exercises:
                    return lesson_card(lesson, catalog, ProgressLog(self._home))
        return progress_card(catalog, ProgressLog(self._home))

    @_card_instead_of_error
    def review(self) -> None:
        """Ask the review questions that are due, below the cell."""

        review_in_notebook(self._home)

    @_card_instead_of_error
    def fact(self, number: str | float, *more: str | float) -> Card:
        """Show a row of the fact table with its source. `lab.fact("3.11")` shows the fact cited as [3.11]."""
        if more:
            return Card(
                Status.INFO, f'Look up one fact at a time, each in its own cell: lab.fact("{number}")'
            )
        table = load_facts()
        try:
            return table.get(str(number)).to_card(table.abbreviations)
        except UnknownFactError as error:
            return Card(Status.INFO, str(error))

    @_card_instead_of_error
    def map(
        self, cluster: str | None = None, region: str = "", *, log_positions: bool | None = None
    ) -> LiveMap | Card:
        """Show a map of all clusters or of one, optionally in another AWS Region. It is live until the next cell runs.

        `log_positions` shows or hides VCL, VDL and SCL. By default, they appear once you have begun lesson 04.
        """
        self._map_lesson = self._open_notebook().name[:2]
        self._map_has_log_positions = log_positions
        self._map_home = Home(self._home.folder)
        self._map_home.region = region
        live_map = self._maps.create_map(cluster)
        if cluster is not None and not live_map.has_resources:
            return Card(Status.INFO, f"There is no cluster {cluster} in the region.")
        return live_map

    def console(self, page: str = "") -> Card:
        """Open the console beside the notebook, in the JupyterLab of `aurora-lab`. Elsewhere, only say how to open it.

        `page` is databases, map, query, snapshots, parameter-groups, events or code.
        """
        if page and page not in CONSOLE_PAGES:
            return Card(
                Status.INFO, f"The console has no page {page!r}. Choose one of {', '.join(CONSOLE_PAGES)}."
            )
        card = Card(
            Status.INFO,
            "In the lab's JupyterLab, the console opens beside this notebook.",
            (("", "Anywhere else, run `aurora-lab console` in a terminal."),),
        )
        # page_plugins.js reacts to this. Transient data isn't saved, so reopening the notebook opens nothing.
        return _display_now(card, transient={"aurora_lab_console": {"page": page}})

    @_card_instead_of_error
    def bill(self, cluster: str, since: datetime | None = None) -> ClusterBill | Card:
        """Price a cluster's usage since its creation, or since `since`, at AWS's prices. Like `aurora-lab bill`."""
        try:
            return compute_cluster_bill(self._home, cluster, price_book(), since=since)
        except (PriceBookError, UnknownClusterError) as error:
            return Card(Status.INFO, str(error))

    def fault(self, kind: str, name: str, action: str | None = None, cluster: str | None = None) -> Card:
        """Inject a fault, or revert it with the action `undo`. Like `aurora-lab fault`.

        `kind` is instance, az, storage-node, region, network or dns. `action` is kill, pause, cut, destroy, keep or
        undo. A notebook displays the card immediately, even if the call isn't the cell's last line.
        """
        return _display_now(self._inject_fault(kind, name, action, cluster))

    @_card_instead_of_error
    def _inject_fault(
        self, kind: str, name: str, action: str | None = None, cluster: str | None = None
    ) -> Card:
        self._cell_log.record_fault(kind, name)
        return inject_fault(self._home, kind, name, action, cluster)

    @_card_instead_of_error
    def clock(self, scale: float) -> Card:
        """Run the lab clock `scale` times as fast as real time. Like `aurora-lab start --scale`.

        A submission can't change a grader's clock.
        """
        info = self._home.info()
        if info is not None and not info.token:
            current_scale = client.fetch_clock_scale(self._home)
            suffix = ", and only the grader can change it"
        else:
            current_scale = client.call_lab_api(self._home, "scale", {"scale": scale})["scale"]
            suffix = ""
        speed = "in" if current_scale == 1 else f"{current_scale:g} times as fast as"
        return Card(Status.INFO, f"The lab clock runs {speed} real time{suffix}.")

    @_card_instead_of_error
    def resume(self, lesson: str = "") -> Card:
        """After a kernel restart, restore the lesson's definitions up to the current exercise."""
        return resume_lesson(self._home, lesson, ipython_shell())

    @_card_instead_of_error
    def set_up(self, exercise: str, *, delete_clusters: bool = False) -> Card:
        """Take the region and this kernel to the start of an exercise, such as one that you skipped.

        This deletes what the lesson has made, so it first lists that and asks for `delete_clusters=True`. Your answers
        and your progress are kept. While a notebook is being graded, it does nothing.
        """
        self._exercise_metadata(exercise)
        if is_being_graded(self._home):
            return Card(Status.INFO, "The grader does the exercises in order, so there is nothing to set up.")
        if (shell := ipython_shell()) is None:
            raise CourseError(
                f"`lab.set_up` only works in a notebook. In a terminal, run `aurora-lab {exercise}`."
            )
        card = set_up_exercise(find_places(), exercise, shell.user_ns, delete_clusters)
        if card.status is Status.PASS:
            self._cell_log.clear()
            if runner := _find_runner():
                cells = runner.cells.cells.values()
                runner.mark_undone(
                    list(dropwhile(lambda cell: (cell.role, cell.exercise) != ("answer", exercise), cells))
                )
        return card

    @_card_instead_of_error
    def _go_on(self, exercise: str) -> Any:
        """Serve the button "Go on from here". Like any cell, this call has already restored the variables."""
        runner = _find_runner()
        if runner is None:
            return None
        return runner.go_on(exercise, print_line) if runner.has_runs() else self.set_up(exercise)

    @_card_instead_of_error
    def hand_over(self, lesson: str, *names: str) -> Card:
        """Give resources of yours to a lesson, whose cells may then change and delete them.

        Use it for what you made for that lesson outside its cells.
        """
        return hand_over(self._home, find_places(), lesson, names)

    def cluster(self, name: str, region: str | None = None) -> LabCluster:
        """Return a cluster by name, with helpers to add an instance, wait, query the writer, or delete it."""
        return LabCluster(name, region, self.dns_ttl, self._inject_fault)

    def minute(self) -> float:
        """Return how many real seconds a minute on the lab clock takes."""
        return self._to_real_seconds(60.0)

    def dns_ttl(self) -> float:
        """Return the TTL of DNS answers in real seconds: AWS's 5 s, divided by the lab clock's scale."""
        return self._to_real_seconds(DNS_TTL_SECONDS)

    @property
    def aws(self) -> RealAws:
        """The real AWS account for `%%real_aws` cells. Raises RealAwsError unless `use_real_aws` was called."""
        return self.real_aws.aws

    @_card_instead_of_error
    def use_real_aws(
        self,
        profile: str,
        region: str | None = None,
        budget: float = DEFAULT_BUDGET_DOLLARS,
        hours: float = DEFAULT_EXPIRY_HOURS,
    ) -> Card:
        """Run this kernel's `%%real_aws` cells on the account of `profile` from now on. They cost money.

        The default Region is the profile's. A lesson is refused if it costs more than `budget` dollars in `hours`. You
        pay until you delete its resources.
        """
        if is_being_graded(self._home):  # A learner may have left this call in the notebook.
            return Card(Status.INFO, "A grader never uses your AWS account.")
        account = RealAws(open_aws_session(profile, region), hours=hours, budget=budget)
        caller = account.get_caller_identity()
        self.real_aws.enable_account(account)
        return Card(
            Status.INFO,
            f"%%real_aws cells now use your AWS account {caller.account}, in {account.region}.",
            (
                ("As", caller.arn),
                (
                    "Budget",
                    f"${budget:.2f} per lesson for {hours:g} h. After that, you pay until you delete it.",
                ),
            ),
        )

    def _run_aws_cell(self, source: str) -> None:
        try:
            _run_cell(source)
        finally:
            refresh_home_page(self._home)  # It lists what may still be billed.

    @_card_instead_of_error
    def track_evidence(self, lesson: str) -> None:
        """From now on, record the variables that this lesson's checks need after each cell."""
        self.exercises(lesson)

    def exercises(self, lesson: str) -> list[dict[str, Any]]:
        """Return the metadata of each exercise of a lesson. Raises CourseError, CheckerUnavailableError."""
        for item in self._checker.request(op="about", lesson=lesson)["exercises"]:
            self._metadata[item["id"]] = item
        return [item for item in self._metadata.values() if item["id"].startswith(f"{lesson}.")]

    def record_evidence(self, *_: object) -> None:
        """Record the evidence variables after a cell, for checks that run outside the notebook."""
        for exercise, metadata in self._metadata.items():
            evidence = {}
            for name in metadata["variables"]:
                if (value := self._read_variable(name)) is None:
                    continue
                try:
                    evidence[name] = to_json_evidence(value, name)
                except InvalidEvidenceError as error:
                    evidence[REFUSAL_KEY.format(name=name)] = str(error)
            with contextlib.suppress(OSError):
                record = self._lesson_record(exercise)
                recorded = record.entry(exercise).get("evidence", {}) if evidence else {}
                if any(recorded.get(name) != value for name, value in evidence.items()):
                    record.record_evidence(exercise, evidence)

    def _follow_cells(self, shell: Any) -> None:
        """Register what the lab does before and after each cell."""
        shell.events.register("pre_run_cell", self._maps.keep_newest_map)
        shell.events.register("post_run_cell", self.record_evidence)
        shell.events.register("post_run_cell", functools.partial(self._cell_log.after_cell, shell))
        shell.events.register("post_run_cell", functools.partial(self._explain_error, shell))

    def _explain_error(self, shell: Any, result: Any) -> None:
        """Show a card below an error that an outage or an earlier run may have caused."""
        error = result and result.error_in_exec
        if not error or is_being_graded(self._home) or result.info.raw_cell.lstrip().startswith("%%real_aws"):
            return
        runner = find_cell_runner(shell)
        cell = runner.current_cell if runner else None
        if cell and cell.exercise:  # A new kernel hasn't loaded the exercise's own outages yet.
            with contextlib.suppress(CourseError, CheckerUnavailableError):
                self._exercise_metadata(cell.exercise)
        intended = self._intended_faults(cell.exercise if cell else "")
        if is_already_exists_error(error):
            is_undone = bool(cell and cell.is_saved)
            card = build_already_exists_card(
                error_code(error), can_undo=can_undo(shell), is_cell_undone=is_undone
            )
            shell.display_pub.publish(card.mime_bundle())
        elif may_be_outage(error) and (
            rows := outage_rows(self._home, None, intended, runner.cells.lesson if runner else "")
        ):
            shell.display_pub.publish(Card(Status.INFO, "", tuple(rows)).mime_bundle())

    def _intended_faults(self, exercise: str) -> set[tuple[str, str]]:
        declared = self._metadata.get(exercise, {}).get("outages", ())
        return {(kind, name) for kind, name in declared} | self._cell_log.intended_faults()

    def _fetch_map_state(self) -> LiveState:
        return fetch_map_state(self._map_home, self._map_lesson, log_positions=self._map_has_log_positions)

    def _to_real_seconds(self, seconds: float) -> float:
        """Convert seconds on the lab clock to real seconds."""
        try:
            return seconds / client.fetch_clock_scale(self._home)
        except RegionError as error:
            print_to_stderr(error)
            return seconds

    def _exercise_metadata(self, identifier: str) -> ExerciseMetadata:
        lesson = str(identifier).partition(".")[0]
        if not re.fullmatch(r"[0-9]{2}", lesson):
            raise CourseError(
                f'There is no exercise {identifier!r}. Write it with two digits before the dot, in quotes: "05.1".'
            )
        if identifier not in self._metadata:
            self.exercises(lesson)
        if identifier not in self._metadata:
            known = ", ".join(name for name in self._metadata if name.startswith(f"{lesson}."))
            raise CourseError(f"There is no exercise {identifier!r}. This lesson has {known}.")
        return self._metadata[identifier]

    def _open_notebook(self) -> Path:
        return Path(find_notebook_name(self._namespace()))

    def _read_learner_catalog(self) -> list[CatalogEntry]:
        notebook = self._open_notebook()
        return read_learner_catalog(find_places().lessons, notebook.parent if notebook.name else None)

    def _open_edition(self, exercise: str) -> CoursePaths:
        """Return the edition of the lesson that the open notebook was copied from."""
        paths = find_places()
        with contextlib.suppress(CourseError):  # checks without a built notebook
            return select_edition_of_file(paths, exercise.partition(".")[0], self._open_notebook())
        return paths

    def _lesson_record(self, exercise: str) -> LessonRecord:
        return LessonRecord(self._home, exercise.partition(".")[0])

    def _collect_evidence(self, metadata: ExerciseMetadata) -> Evidence:
        """Return the current values of an exercise's evidence variables, with None for missing ones."""
        return {name: to_json_evidence(self._read_variable(name), name) for name in metadata["variables"]}

    def _read_variable(self, name: str) -> Any:
        """Return a notebook variable's value, or None if it is missing or is still the placeholder `...`."""
        value = self._namespace().get(name)
        return None if value is ... else value

    def _passed_card(self, metadata: ExerciseMetadata, record: LessonRecord, verdict: Document) -> Card:
        exercise = metadata["id"]
        rows = [("Seen", verdict["seen"])]
        if failure := self._cell_log.answer_failure(exercise):
            rows.append(("Your answer", f"{failure} {PASSED_ANYWAY_NOTICE}"))
        details: list[CardRow] = []
        entry = record.entry(exercise)
        if metadata["why"] and not entry.get("revealed"):
            *details, outcome, why = self._reveal_prediction(metadata, record)
            rows.append(outcome)
            # Collapse the explanation after a correct prediction.
            (details if entry.get("prediction") == metadata["right"] else rows).append(why)
        rows.append(("Progress", self._describe_lesson_progress(exercise)))
        return Card(
            Status.PASS,
            format_passed_title(exercise, metadata["title"]),
            tuple(rows),
            (("", "More about the prediction"), *details) if details else (),
            passed=True,
        )

    def _reveal_prediction(self, metadata: ExerciseMetadata, record: LessonRecord) -> list[CardRow]:
        """Return the rows of the question (if it is known), the outcome and the explanation.

        A wrong prediction is kept, in this edition's words, for the end of the path.
        """
        exercise = metadata["id"]
        predicted = record.entry(exercise).get("prediction")
        rows = _prediction_rows(self._open_edition(exercise), metadata, predicted)
        if predicted not in (None, metadata["right"]):
            record.record_surprise(exercise, " ".join(text for _, text in rows))
        return [*rows, ("Why", metadata["why"])]

    def _describe_lesson_progress(self, exercise: str) -> str:
        """Say how much of a passed exercise's lesson is done, and what is next."""
        lesson = exercise.partition(".")[0]
        progress = ProgressLog(self._home)
        catalog = self._read_learner_catalog()
        matching = (entry for entry in catalog if entry.number == lesson)
        known = tuple(name for name in self._metadata if name.startswith(f"{lesson}."))
        entry = next(matching, None) or CatalogEntry(lesson, "", 0, known, Path())
        # Running what a setup has solved undoes nothing.
        runner = None if ReplayRecord(self._home).has_solved(exercise) else _find_runner()
        return format_lesson_progress(
            entry,
            progress.solved_exercises(),
            catalog,
            progress.followed_path(catalog),
            passed=exercise,
            unrun=runner.list_unrun(entry.exercises) if runner else (),
        )

    def _read_cells(self, exercise: str) -> list[Any]:
        """Return the cells of the exercise's lesson, as they were handed out."""
        try:
            return list(read_edition(self._open_edition(exercise), exercise[:2]).cells)
        except CourseError, NotebookError:  # checks without a built notebook
            return []

    def _missing_imports(self, exercise: str) -> list[str]:
        """Return the modules that the lesson's first cell imports, and that this kernel doesn't have."""
        first = next((cell.source for cell in self._read_cells(exercise) if cell.cell_type == "code"), "")
        return [name for name in IMPORTED_MODULE.findall(first) if name not in self._namespace()]

    def _failed_card(
        self, metadata: ExerciseMetadata, record: LessonRecord, verdict: Document, standing: Standing | None
    ) -> Card:
        """Say what is wrong, and what to do. `standing` is None in an editor whose cells the lab can't follow."""
        exercise = metadata["id"]
        mistake = verdict["name"]
        is_judged = mistake not in MISTAKES_WITHOUT_RETRY
        own = record.entry(exercise)
        failure = self._cell_log.failure_rows(exercise)
        finding = [("", verdict["seen"]), ("Expected", verdict["expected"])]
        has_stopped = bool(self._cell_log.answer_failure(exercise))
        rows = [*failure] if has_stopped else [*finding, *failure]
        details = finding if has_stopped and mistake != "no-answer" else []
        # A check's explanation assumes that the answer ran to its end.
        why = verdict.get("diagnosis" if failure else "explanation")
        blanks = [f"`{name}`" for name in metadata["variables"] if self._namespace().get(name) is ...]
        if blanks and mistake == "no-answer" and not failure:
            why = f"Replace the `...` in {' and '.join(blanks)} with your answer."
        if why:
            rows.append(("Why", why))
        if self._open_edition(exercise).is_retired:
            rows.insert(0, ("Note", RETIRED_EDITION_MESSAGE))
        rows += outage_rows(
            self._home, verdict.get("databases"), self._intended_faults(exercise), record.lesson
        )
        if self._namespace() and self._missing_imports(exercise):
            rows.append(
                ("", "This kernel doesn't have the lesson's definitions. `lab.resume()` restores them.")
            )
        runner = _find_runner()
        set_up = SET_UP_OFFER.format(exercise)
        if runner and runner.has_lost_sessions():
            rows.insert(0, ("Connections", f"{LOST_CONNECTIONS} Run your answer again. {set_up}"))
        elif runner and verdict.get("reads_history") and runner.has_missing_records():
            rows.append(("Records", f"{MISSING_RECORDS} So the finding above may be wrong. {set_up}"))
        elif mistake != REGION_GONE and self._is_out_of_order(record, exercise, standing):
            offer = (
                "If this exercise needs something that you skipped or left unsolved, or that other cells have changed, "
                f'`lab.set_up("{exercise}")` prepares the databases for it.'
            )
            # Some answer cells fail on purpose as they are handed out.
            is_own_mistake = (bool(blanks) or mistake in metadata["mistakes"]) and (
                not failure or self._is_answer_untouched(exercise)
            )
            (details if is_own_mistake else rows).append(("Out of order?", offer))
        if is_judged:
            rows += self._retry_rows(own.get("tries", 0))
            # Offer the hint without showing it, so that learners can think first.
            all_seen = own.get("hints", 0) >= metadata["hints"]
            reason = "You've seen all the hints." if metadata["hints"] else "This exercise has no hints."
            no_more_hints = f"{reason} {self._solution_instructions(exercise)}"
            rows.append(("Hint", no_more_hints if all_seen else self._format_hint_offer(exercise)))
        outcome = "fails now, but you solved it earlier" if "passed" in own else "not yet"
        title = f"{exercise} {metadata['title']}: {outcome}"
        return Card(Status.FAIL, title, tuple(rows), (("", "Details"), *details) if details else ())

    def _is_answer_untouched(self, exercise: str) -> bool:
        runner = _find_runner()
        sources = {cell.source for cell in runner.cells.cells.values()} if runner else set()
        answers = (cell for cell in self._read_cells(exercise) if cell_mark(cell).get("role") == "answer")
        return any(cell_mark(cell)["exercise"] == exercise and cell.source in sources for cell in answers)

    def _is_out_of_order(self, record: LessonRecord, exercise: str, standing: Standing | None) -> bool:
        """Return whether the region may not be where the exercise begins, and `set_up` can take it there."""
        entries = record.entries()
        order = _exercises_in_order(record.lesson, [exercise, *entries])
        index = order.index(exercise)
        has_gone_on = any(entries.get(name, {}).keys() & {"passed", "tries"} for name in order[index + 1 :])
        has_gap = standing.has_gap if standing else has_gone_on
        return self._can_set_up(exercise) and (has_gap or ReplayRecord(self._home).has_solved(exercise))

    def _retry_rows(self, failures: int) -> list[CardRow]:
        if os.environ.get(CHECK_MODE_ENV_VAR) == "raise":
            return []  # The advice is for the learner's own region, and a grader's is temporary.
        return retry_rows(
            can_undo=bool(_find_runner()), is_in_kernel=bool(ipython_shell()), failures=failures
        )

    def _can_set_up(self, exercise: str) -> bool:
        """Return whether `set_up` works here. It needs a kernel, and either the solutions or the saved answers."""
        has_solutions = exercise.partition(".")[0] in find_places().lesson_numbers()
        return bool(self._namespace()) and (has_solutions or self._open_notebook().is_file())

    def _solution_instructions(self, exercise: str, /) -> str:
        return f"To see a solution, run `aurora-lab watch {exercise.partition('.')[0]}` in a terminal."


def _prediction_rows(
    edition: CoursePaths, metadata: ExerciseMetadata, predicted: str | None
) -> list[CardRow]:
    """Return card rows with a prediction's question and answer. The question is several cells above the card."""
    try:
        question, options = read_prediction(read_edition(edition, metadata["id"][:2]), metadata["id"])
    except CourseError, NotebookError:  # checks without a built notebook
        question = ""
        options = {}

    def describe(letter: str) -> str:
        return f"“{options[letter]}” ({letter})" if letter in options else letter

    answer = describe(metadata["right"])
    if predicted == metadata["right"]:
        outcome = f"You were right. The answer is {answer}."
    elif predicted:
        outcome = f"You chose {describe(predicted)}, but the answer is {answer}."
    else:
        outcome = f"The answer is {answer}."
    return [*([("Question", question)] if question else []), ("Prediction", outcome)]


def _exercises_in_order(lesson: str, recorded: Iterable[str]) -> list[str]:
    """Return a lesson's exercises in the notebook's order, which isn't always that of their ids."""
    listed = next(
        (entry.exercises for entry in read_catalog(find_places().lessons) if entry.number == lesson), ()
    )
    return [*listed, *sorted(set(recorded) - set(listed), key=lambda name: (len(name), name))]


def _find_runner() -> CellRunner | None:
    return find_cell_runner(shell) if (shell := ipython_shell()) else None


def _display_now(card: Card, **options: Any) -> Card:
    """Display a card in the notebook, if there is one. Return a card that the notebook won't display again."""
    if (shell := ipython_shell()) is None:
        return card
    shell.display_pub.publish(card.mime_bundle(), **options)
    return DisplayedCard(card.status, card.title, card.rows)


def _notebook_variables() -> Namespace:
    """Return the notebook's variables, or {} outside a notebook."""
    shell = ipython_shell()
    return {} if shell is None else dict(shell.user_ns)


def _run_cell(source: str) -> None:
    """Run the body of a cell in the notebook."""
    shell = ipython_shell()
    if shell is not None:
        shell.run_cell(source).raise_error()


@functools.cache
def connect() -> Lab:
    """Return the kernel's Lab. The first call connects to the region and starts the checker in the background."""
    home = Home(default_home())
    try:
        connect_to_region(home, os.environ)
    except RegionError as error:
        print_to_stderr(f"{error} Then restart the kernel.")
    checker = CheckerClient(home)
    try:
        checker.warm_up()
    except OSError as error:
        print_to_stderr(f"The lab's home {home.folder} cannot be used: {error}")
    lab = Lab(home, _notebook_variables, checker)
    shell = ipython_shell()
    if shell is not None:
        configure_ipython(shell)
        shell.register_magic_function(lab.real_aws.run_cell, magic_kind="cell", magic_name="real_aws")
        shell.register_magic_function(build_drill_magic(lab.cluster), magic_kind="cell", magic_name="drill")
        lab._follow_cells(shell)
    return lab
