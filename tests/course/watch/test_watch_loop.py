"""Tests the loop of `aurora-lab watch`, with a notebook that another program runs and saves."""

from pathlib import Path
from typing import Any

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import Card
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.notebooks import Notebook
from aurora_lab.course.formats.plaintext import notebook_to_text, replace_answer, text_to_notebook
from aurora_lab.course.places import CourseError
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.watch.file_watcher import LessonFileWatcher
from aurora_lab.course.watch.watch_loop import TerminalLab, WatchContext, WatchLoop


class FakeChecker:
    """Has three exercises. Those in `passing` pass."""

    def __init__(self) -> None:
        self.passing: set[str] = set()
        self.evidence: dict[str, Any] = {}

    def request(self, **request: Any) -> dict[str, Any]:
        if request["op"] == "about":
            common = {"points": 1, "hints": 3, "variables": ["x"], "letters": "", "right": "", "why": ""}
            return {"exercises": [{"id": f"99.{n}", "title": f"Title {n}", **common} for n in (1, 2, 3)]}
        if request["op"] == "hint":
            return {"hint": f"hint number {request['number']}", "count": 3}
        self.evidence = request["evidence"]
        passed = request["exercise"] in self.passing
        verdict = {"name": "", "seen": "All.", "expected": "", "explanation": ""}
        return {"passed": passed, **verdict, **({} if passed else {"name": "no", "expected": "More."})}


def make_cell(role: str, exercise: str, source: str) -> Notebook:
    cell = notebooks.new_code_cell(source, id=f"{role}-{exercise.replace('.', '-')}" if exercise else "given")
    cell.metadata["aurora_lab"] = {"role": role, "id": cell.id} | ({"exercise": exercise} if exercise else {})
    return cell


def make_lesson() -> Notebook:
    """Return a notebook with a given cell and three exercises."""
    notebook = notebooks.new_notebook()
    notebook.cells = [notebooks.new_markdown_cell("# Words", id="words"), make_cell("given", "", "import os")]
    for number in ("99.1", "99.2", "99.3"):
        notebook.cells += [make_cell("prediction", number, 'choice = "?"')]
        notebook.cells += [
            make_cell("answer", number, "# Your answer goes here."),
            make_cell("check", number, "check()"),
        ]
    return notebook


class Harness:
    """A watch loop on a lesson's file. Records the loop's output and the cells that it runs."""

    def __init__(self, folder: Path, *, text: bool = False) -> None:
        self.output: list[str] = []
        self.executed: list[str] = []
        self.checker = FakeChecker()
        self.home = Home(folder / "home")
        self.path = folder / ("99_lesson.py" if text else "99_lesson.ipynb")
        self.path.write_text(
            notebook_to_text(make_lesson(), "99") if text else notebooks.dumps(make_lesson())
        )
        context = WatchContext(
            lab=TerminalLab(self.home, dict, self.checker, for_hints=lambda _: "[h] shows it"),  # type: ignore[arg-type]
            record=LessonRecord(self.home, "99"),
            progress=ProgressLog(self.home),
            watcher=LessonFileWatcher(self.path),
            original=make_lesson(),
            runner=self if text else None,
            get_solution=self.solution,
            back_up=self.back_up,
            print_line=self.output.append,
            show_card=self.show,
        )
        self.loop = WatchLoop("99", context)
        self.context = context

    def run(self, source: str) -> bool:
        self.executed.append(source)
        return True

    def show(self, card: Card) -> None:
        self.output.append(repr(card))

    def solution(self, exercise: str) -> str:
        if exercise == "99.3":
            raise CourseError("There is none.")
        return f"solve({exercise})"

    def back_up(self, path: Path) -> Path:
        return path

    def take_output(self) -> str:
        """Return the output since the last call."""
        text = "\n".join(self.output)
        self.output.clear()
        return text

    def save(self, **answers: str) -> str:
        """Save the file with these answers, such as `a1="x = 1"`, and return the loop's output."""
        notebook = notebooks.read(self.path)
        for name, source in answers.items():
            (cell,) = (each for each in notebook.cells if each.id == f"answer-99-{name[1:]}")
            cell.source = source
        self.path.write_text(notebooks.dumps(notebook))
        if self.context.watcher.has_changed():
            self.loop.handle_save()
        return self.take_output()


@pytest.fixture
def watch(tmp_path: Path) -> Harness:
    return Harness(tmp_path)


@pytest.fixture
def text_watch(tmp_path: Path) -> Harness:
    return Harness(tmp_path, text=True)


def test_save_checks_only_changed_exercises(watch: Harness) -> None:
    watch.checker.passing = {"99.1", "99.2"}
    output = watch.save(a2="x = 2")
    assert "99.2 Title 2: passed" in output
    assert "99.1" not in output.replace("Next is 99.1", "")
    assert watch.save() == ""


def test_save_stops_checking_at_first_failure(watch: Harness) -> None:
    watch.checker.passing = {"99.1"}
    output = watch.save(a1="x = 1", a2="x = 2", a3="x = 3")
    assert [f"Checking 99.{number}" in output for number in (1, 2, 3)] == [True, True, False]
    assert "99.2 Title 2: not yet" in output
    assert watch.loop.current == "99.2"


def test_save_checks_exercise_whose_cell_was_rerun(watch: Harness) -> None:
    notebook = notebooks.read(watch.path)
    notebook.cells[3].execution_count = 7
    watch.path.write_text(notebooks.dumps(notebook))
    assert watch.context.watcher.has_changed()
    assert watch.loop.handle_save()
    assert "99.1 Title 1: not yet" in watch.take_output()


def test_save_checks_exercise_around_added_cell(watch: Harness) -> None:
    notebook = notebooks.read(watch.path)
    notebook.cells.insert(6, notebooks.new_code_cell("y = 2", id="mine"))
    watch.path.write_text(notebooks.dumps(notebook))
    assert watch.loop.handle_save()
    assert "99.2 Title 2: not yet" in watch.take_output()


def test_check_uses_evidence_recorded_by_kernel(watch: Harness) -> None:
    LessonRecord(watch.home, "99").record_evidence("99.1", {"x": [1, 2]})
    watch.loop.handle_key("c")
    assert watch.checker.evidence == {"x": [1, 2]}
    watch.loop.handle_key("c")
    assert LessonRecord(watch.home, "99").entry("99.1")["evidence"] == {"x": [1, 2]}


def test_h_key_shows_hints_in_order_and_repeats_last(watch: Harness) -> None:
    outputs = []
    for _ in range(4):
        watch.loop.handle_key("h")
        outputs.append(watch.take_output())
    assert [f"hint number {number}" in outputs[index] for index, number in enumerate((0, 1, 2, 2))] == [
        True
    ] * 4
    watch.loop.handle_key("c")
    assert "[s] shows a solution" in watch.take_output()


def test_solution_is_offered_after_pass_or_three_attempts(watch: Harness) -> None:
    assert "[s]" not in watch.loop.format_prompt()
    watch.loop.handle_key("s")
    assert "tried 3 times (so far 0)" in watch.take_output()
    for _ in range(3):
        watch.loop.handle_key("\n")
    assert "[s] solution" in watch.loop.format_prompt()
    watch.take_output()
    watch.loop.handle_key("S")
    assert "solve(99.1)" in watch.take_output()
    watch.checker.passing = {"99.2"}
    watch.save(a2="x = 2")
    watch.loop.handle_key("s")
    assert "solve(99.2)" in watch.take_output()


def test_s_key_reports_that_solutions_are_not_installed(watch: Harness) -> None:
    watch.checker.passing = {"99.3"}
    watch.save(a3="x = 3")
    watch.loop.handle_key("s")
    assert "The solutions are not installed here" in watch.take_output()


def test_n_key_moves_to_next_unsolved_exercise_and_wraps_around(watch: Harness) -> None:
    watch.checker.passing = {"99.1", "99.2", "99.3"}
    watch.save(a2="x = 2")
    watch.loop.handle_key("n")
    assert watch.loop.current == "99.3"
    watch.loop.handle_key("n")
    assert (watch.loop.current, "99.3 is not solved yet" in watch.take_output()) == ("99.1", True)
    assert "Lesson 99 is done." in watch.save(a1="x = 1", a3="x = 3")
    watch.loop.handle_key("n")
    assert "Lesson 99 is done." in watch.take_output()


def test_l_key_marks_solved_failed_and_current_exercises(watch: Harness) -> None:
    watch.checker.passing = {"99.1"}
    watch.save(a1="x = 1", a2="x = 2")
    watch.loop.handle_key("l")
    assert watch.take_output().splitlines() == ["  ✓ 99.1 Title 1", "> ✗ 99.2 Title 2", "  ○ 99.3 Title 3"]


def test_r_key_resets_answer_only_after_confirmation(watch: Harness) -> None:
    watch.save(a1="x = 1")
    before = watch.path.read_text()
    for key in ("r", "q"):
        assert watch.loop.handle_key(key)
    assert watch.path.read_text() == before
    watch.take_output()
    for key in ("r", "y"):
        watch.loop.handle_key(key)
    assert notebooks.read(watch.path).cells[3].source == "# Your answer goes here."
    assert "Reload Notebook from Disk" in watch.take_output()
    assert LessonRecord(watch.home, "99").failure_count("99.1") == 0
    assert not watch.context.watcher.has_changed(), "the loop's own write must not count as a save"


def test_partly_written_file_is_reported_once_and_checked_when_complete(watch: Harness) -> None:
    content = watch.path.read_text().replace("# Your answer goes here.", "x = 1", 1)
    watch.path.write_text(content[: len(content) // 2])
    results = [watch.loop.handle_save() for _ in range(20)]
    assert results.count(True) == 1
    assert "is not a notebook" in watch.take_output()
    watch.path.write_text(content)
    assert watch.context.watcher.has_changed()
    assert watch.loop.handle_save()
    assert "99.1 Title 1: not yet" in watch.take_output()


def test_unknown_key_is_ignored_and_q_quits(watch: Harness) -> None:
    assert watch.loop.handle_key("?")
    assert watch.take_output() == ""
    assert not watch.loop.handle_key("q")


def test_text_file_has_same_code_cells_as_notebook(text_watch: Harness) -> None:
    read, expected = (
        [(notebooks.cell_mark(each), each.source) for each in notebook.cells if each.cell_type == "code"]
        for notebook in (text_to_notebook(text_watch.path.read_text()), make_lesson())
    )
    assert read == expected


def test_saving_text_file_runs_and_checks_changed_answer(text_watch: Harness) -> None:
    def save(exercise: str, source: str) -> str:
        text_watch.path.write_text(replace_answer(text_watch.path.read_text(), exercise, source))
        text_watch.loop.handle_save()
        return text_watch.take_output()

    assert "99.2 Title 2: not yet" in save("99.2", "%%bash\necho 2")
    assert text_watch.executed == ["import os", "%%bash\necho 2"], (
        "the given cell runs first, and the other answers don't run"
    )
    save("99.2", "%%bash\necho 3")
    assert text_watch.executed[2:] == ["%%bash\necho 3"]
    text_watch.loop.handle_key("x")
    assert text_watch.executed[3:] == ["%%bash\necho 3"]


def test_changed_prediction_in_text_file_is_run_but_not_checked(text_watch: Harness) -> None:
    text_watch.path.write_text(text_watch.path.read_text().replace('choice = "?"', 'choice = "a"', 1))
    text_watch.loop.handle_save()
    assert text_watch.executed == ["import os", 'choice = "a"']
    assert "Checking" not in text_watch.take_output()
