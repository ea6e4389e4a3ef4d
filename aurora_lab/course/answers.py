"""Puts a learner's answers back into the original lesson, and nothing else of the submission.

Given cells and checks always come from the lesson as it was handed out, even if the submission lacks or changes them.
Tags and skip marks are dropped. Stored outputs only say what learners may have copied from them.

Answers are found by their exercise id, and cells that the learner added by where they stand:

    a cell of their own                      runs                           and if the check fails
    under an exercise's heading              with that answer
    between a given cell and the check       with that answer               once more
    below the check                          after the check                the check is asked again after it
    anywhere else                            where it stands
    further down, with `lab.check` after it  where it stands                before that check is asked again
"""

from __future__ import annotations

import linecache
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from aurora_lab.course import notebooks
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.notebooks import Notebook, NotebookError
from aurora_lab.course.places import CourseError, Places
from aurora_lab.course.progress import LessonRecord
from aurora_lab.course.resume import define, defining, names
from aurora_lab.course.source import LEARNERS, only_solution
from aurora_lab.emulator.controlplane.home import Home, default_home


@dataclass(frozen=True, slots=True)
class CodeCell:
    source: str
    role: str
    """answer, prediction, check, given or real-aws."""
    exercise: str
    printed: str = ""
    """What a given cell of the lesson has printed in the learner's own region, if the notebook still has it."""


@dataclass(slots=True)
class Block:
    """The part of a notebook that ends with one exercise's check. The last block may have no exercise."""

    exercise: str
    before: list[CodeCell] = field(default_factory=list)
    """Given cells and the prediction, up to the answer."""
    answer: list[CodeCell] = field(default_factory=list)
    after: list[CodeCell] = field(default_factory=list)
    """Up to the check, and the check."""
    below: list[CodeCell] = field(default_factory=list)
    """The learner's cells below the check."""
    again: list[CodeCell] = field(default_factory=list)
    """The learner's cells that may have mended the answer, those of `below` among them."""

    @property
    def own(self) -> list[CodeCell]:
        """All that the learner has written here, but for the prediction."""
        return [cell for cell in (*self.before, *self.answer, *self.below) if cell.role == "answer"]

    def is_answered(self, handed_out: Iterable[CodeCell]) -> bool:
        """Whether the learner has written anything here other than the answer cell as it was handed out."""
        written = {tuple(cell.source.split()) for cell in (*self.own, *self.again)}
        return bool(written - {tuple(cell.source.split()) for cell in handed_out})


HEADING = "heading"
"""The role of prose that begins a part of a lesson."""
IN, UNDER, BELOW, AGAIN = "in", "under", "below", "again"
Place = tuple[str, str]
"""Where a learner's code runs: IN or UNDER a cell of the lesson, by its id; BELOW or AGAIN, with an exercise."""
ASIDE = re.compile(r"(?:\s*+lab\.(?:check|hint|map|fact|progress|resume)\([^()]*+\))*+\s*+")
"""A cell that only asks the lab something."""


def restore(submission: Notebook, lesson: Notebook) -> list[Block]:
    """The cells to run for a submission, block by block."""
    theirs = _by_place(submission, lesson)
    printed = {
        str(notebooks.mark(cell).get("id") or cell.get("id")): stored_output(cell)
        for cell in _code(submission)
    }
    blocks = [Block("")]
    for mark, cell in _landmarks(lesson):
        role, exercise = mark.get("role", "given"), mark.get("exercise", "")
        block = blocks[-1]
        if role in LEARNERS:
            cells = [CodeCell(text, role, exercise) for text in theirs[IN, mark["id"]]]
        elif role == HEADING:
            cells = []
        else:
            cells = [CodeCell(cell.source, role, exercise, printed.get(mark.get("id", ""), ""))]
        if role == "answer":
            block.exercise = exercise
            block.before = [
                replace(each, exercise=exercise) if each.role == role else each for each in block.before
            ]
            block.answer += cells
            block.below = [CodeCell(text, role, exercise) for text in theirs[BELOW, exercise]]
            block.again = [CodeCell(text, role, exercise) for text in theirs[AGAIN, exercise]]
        elif block.exercise:
            block.after += cells
        else:
            block.before += [*cells, *(CodeCell(text, "answer", "") for text in theirs[UNDER, mark["id"]])]
        if role == "check":
            blocks.append(Block(""))
    return [block for block in blocks if block.exercise or block.before]


def _by_place(submission: Notebook, lesson: Notebook) -> defaultdict[Place, dict[str, None]]:
    """The submission's own code, by where it runs: in order, and each source once."""
    found = list(code_of(submission, lesson))
    there = {mark.get("id") for mark, _ in found}
    # A heading that the submission lacks doesn't part its cells.
    marks = [mark for mark, _ in _landmarks(lesson) if mark["role"] != HEADING or mark["id"] in there]
    number = {mark["id"]: place for place, mark in enumerate(marks)}
    theirs: defaultdict[Place, dict[str, None]] = defaultdict(dict)

    def add(place: Place, source: str) -> None:
        if source.strip():
            theirs[place][source] = None

    # Nothing works above the first cell, which imports the lab.
    here = first = next((place for place, mark in enumerate(marks) if mark["role"] != HEADING), 0)
    in_a_row: list[str] = []
    for mark, source in found:
        known = mark.get("id") in number and mark == marks[number[mark["id"]]]
        if known:
            here, in_a_row = max(first, number[mark["id"]]), []
        if known and mark["role"] in LEARNERS:
            add((IN, mark["id"]), source)
            continue
        is_own = not mark or mark.get("role") in LEARNERS
        # Of a given cell, ours is run instead. So it is of a check, but somebody may have answered in there.
        if (is_own or (known and mark["role"] == "check")) and not ASIDE.fullmatch(source):
            in_a_row.append(source)
            for place in _places(marks, here) if is_own else ():
                add(place, source)
        for exercise in _checked(source, marks[: here + 1]) if is_own or known else ():
            for each in in_a_row:
                add((AGAIN, exercise), each)
    return theirs


def _places(marks: Sequence[Mark], here: int) -> list[Place]:
    """Where a cell of the learner's runs that follows the lesson's cell `here`."""
    start = max(
        place for place in range(here + 1) if not place or marks[place]["role"] in ("answer", "check")
    )
    last, since = marks[start], [mark["role"] for mark in marks[start + 1 : here + 1]]
    again = [(AGAIN, last.get("exercise", ""))]
    if last["role"] == "answer":
        return [(IN, last["id"]), *(again if "given" in since else ())]
    later = [mark["role"] for mark in marks[here + 1 :]]
    if "answer" not in later:
        return [(BELOW, last["exercise"]), *again]
    again = again if last["role"] == "check" and HEADING not in since else []
    if HEADING not in later[: later.index("answer")]:
        return [(IN, marks[here + 1 + later.index("answer")]["id"]), *again]
    return [
        (BELOW, last["exercise"]) if marks[here]["role"] == "check" else (UNDER, marks[here]["id"]),
        *again,
    ]


def _checked(source: str, above: Iterable[Mark]) -> set[str]:
    """The exercises that a cell checks, of those whose own check isn't further down."""
    called = {f"{lesson}.{number}" for role, lesson, number in CALL.findall(source) if role == "check"}
    return called & {mark["exercise"] for mark in above if mark["role"] == "check"}


def changed_cells(submission: Notebook, lesson: Notebook) -> dict[str, str]:
    """The given cells that a learner has changed, as they were, each with the exercise that follows it."""
    theirs = {mark.get("id"): _words(source) for mark, source in code_of(submission, lesson)}
    changed: dict[str, str] = {}
    exercise = ""
    for mark, cell in reversed(list(_landmarks(lesson))):
        exercise = mark.get("exercise", exercise)
        if exercise and mark["role"] == "given" and theirs.get(mark["id"]) not in (None, _words(cell.source)):
            changed[cell.source] = exercise
    return dict(reversed(changed.items()))


def _landmarks(lesson: Notebook) -> Iterator[tuple[Mark, Notebook]]:
    """A lesson's code and its headings, each with its mark."""
    for cell in lesson.cells:
        if cell.cell_type == "code":
            yield {"role": "given", "id": cell.get("id", ""), **notebooks.mark(cell)}, cell
        elif heading := _heading(cell):
            yield {"role": HEADING, "id": heading}, cell


def _heading(cell: Notebook) -> str:
    found = re.search(r"^#+ .*", cell.source, re.MULTILINE) if cell.cell_type == "markdown" else None
    return found[0] if found else ""


def stored_output(cell: Notebook) -> str:
    """The output that a notebook has stored for a cell; empty if it cannot be read."""
    with suppress(AttributeError, KeyError, TypeError):
        return text(cell.get("outputs") or ())
    return ""


def _code(notebook: Notebook) -> Iterator[Notebook]:
    return (cell for cell in notebook.cells if cell.cell_type == "code")


# Recognizes a lesson's cells without their marks.
#
# Cells pasted into a new notebook have neither marks nor ids, and one key turns an answer into prose. Such cells are
# found by an id, by a call such as `lab.check("00.3")`, or by the lesson's own text.

Mark = dict[str, Any]
CALL = re.compile(r"""\blab\.(check|predict)\(\s*["'](\d\d)\.(\d+)["']""")
ID = re.compile(r"(?:answer|prediction|check)-(\d\d)-\d+")


def lesson_of(notebook: Notebook, file_name: str = "") -> str:
    """The number of a notebook's lesson; empty if neither its cells nor its name say."""
    votes: Counter[str] = Counter()
    for cell in notebook.cells:
        mark = notebooks.mark(cell)
        named = re.match(r"(\d\d)\.\d+$", str(mark.get("exercise", ""))) or ID.match(str(cell.get("id", "")))
        votes.update([named[1]] if named else [lesson for _, lesson, _ in CALL.findall(cell.source)])
    if votes:
        return votes.most_common(1)[0][0]
    claimed = notebook.metadata.get("aurora_lab")
    said = str(claimed.get("lesson", "")) if isinstance(claimed, dict) else ""
    if re.fullmatch(r"\d\d", said):
        return said
    named = re.search(r"(?<!\d)(\d\d)_[a-z]", file_name)
    return named[1] if named else ""


def night_of(notebook: Notebook) -> int | None:
    """The seed of the night on call that a notebook is about; None if it's about something else."""
    claimed = notebook.metadata.get("aurora_lab")
    seed = claimed.get("night") if isinstance(claimed, dict) else None
    return seed if isinstance(seed, int) and not isinstance(seed, bool) and seed >= 0 else None


def is_night(path: Path) -> bool:
    """Whether a file is the notebook of a night on call."""
    try:
        return night_of(notebooks.read(path)) is not None
    except NotebookError:
        return False


def code_of(submission: Notebook, lesson: Notebook) -> Iterator[tuple[Mark, str]]:
    """Each cell that is code, or was, with its mark in the lesson, or {} if the learner has added it.

    The lesson's headings are among them, without a source. A second copy of a given cell, or of a check, is the
    learner's: that's how people start an experiment over.
    """
    marked = [(mark, _words(cell.source)) for mark, cell in _landmarks(lesson)]
    place = {str(mark["id"]): number for number, (mark, _) in enumerate(marked)}
    lost = place.keys() - {str(notebooks.mark(cell).get("id") or cell.get("id")) for cell in submission.cells}
    here, seen, previous = -1, set[int](), None
    for cell in submission.cells:
        mark = notebooks.mark(cell)
        known = place.get(str(mark.get("id", "") if mark else cell.get("id", "")))
        if not mark and known is None:
            is_code = cell.cell_type == "code"
            known = _by_words(cell.source, marked, here, lost) if is_code else place.get(_heading(cell))
        if known is not None:
            mark = mark or marked[known][0]
            if known in seen and known != previous and mark.get("role") in ("given", "check", HEADING):
                mark = {}
            else:
                here = known
                seen.add(known)
        previous = known
        if mark.get("role") == HEADING:
            yield mark, ""
        elif cell.cell_type == "code" or mark.get("role") in LEARNERS:
            yield mark, cell.source


def _by_words(
    source: str, marked: Sequence[tuple[Mark, str]], here: int, lost: Collection[str]
) -> int | None:
    """The number of the lost cell that this one copies: given cells and checks by their text, predictions by their
    call.
    """
    words, calls = _words(source), CALL.findall(source)
    predicted = {f"prediction-{lesson}-{number}" for role, lesson, number in calls if role == "predict"}
    found = [
        number
        for number, (mark, text) in enumerate(marked)
        if mark["id"] in lost
        and (mark["id"] in predicted or (mark["role"] not in (*LEARNERS, HEADING) and text == words))
    ]
    # Some cells stand in a lesson more than once, as `lab.map()`.
    return next((number for number in found if number > here), found[-1] if found else None)


def _words(source: str) -> str:
    """The source without what editors change."""
    return "".join(source.split()).replace("'", '"')


# Keeps what a learner wrote for an exercise, and what it printed: somebody may ask about the points.

LONGEST_ANSWER, LONGEST_OUTPUT = 10_000, 4_000
"""In characters. An answer keeps its beginning, and an output also its end, which has the errors."""


@dataclass(slots=True)
class Told:
    """A learner's answer to one exercise, and its output."""

    answers: list[str] = field(default_factory=list)
    outputs: list[str] = field(default_factory=list)

    def add(self, source: str, outputs: Iterable[Mapping[str, Any]]) -> None:
        self.answers.append(source.strip())
        self.outputs.append(text(outputs).rstrip())

    def as_dict(self) -> dict[str, str]:
        answer, printed = ("\n\n".join(filter(None, each)) for each in (self.answers, self.outputs))
        if len(answer) > LONGEST_ANSWER:
            answer = f"{answer[:LONGEST_ANSWER]}\n…"
        if len(printed) > LONGEST_OUTPUT:
            half = LONGEST_OUTPUT // 2
            printed = f"{printed[:half]}\n…\n{printed[-half:]}"
        return {"answer": _plain(answer), "printed": _plain(printed)}


def text(outputs: Iterable[Mapping[str, Any]]) -> str:
    """What a cell has printed."""
    return "".join(map(_text, outputs))


def _text(output: Mapping[str, Any]) -> str:
    if output["output_type"] == "stream":
        return str(output["text"])
    if output["output_type"] == "error":
        return f"{output['ename']}: {output['evalue']}\n"
    return f"{output['data'].get('text/plain', '')}\n"


def _plain(text: str) -> str:
    """The text without colors, control characters, and what a progress bar has overwritten."""
    text = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", text).replace("\r\n", "\n")
    lines = (line.rstrip("\r").rpartition("\r")[2] for line in text.split("\n"))
    return "\n".join(
        "".join(item if item.isprintable() or item == "\t" else " " for item in line) for line in lines
    )


# Lets an exercise start from the solved lesson, as `checkpoint` does, if one before it failed.
#
# The solution runs in the learner's kernel, where later cells find its definitions. Its text doesn't stay there, nor
# do values that an exercise asks for and the rest of the lesson doesn't need.

SOLVED = "solved"
"""The role of the solution's cells, none of which is the learner's."""


def solved_blocks(
    places: Places, lesson: str, handed_out: Notebook, change: Callable[[str], str]
) -> list[Block]:
    """The solved lesson, in the words of a learner. Raises CourseError if the course has no solutions."""
    try:
        solved = notebooks.read(places.source(lesson).with_suffix(".ipynb"))
    except NotebookError as error:
        raise CourseError(str(error)) from error
    for cell in solved.cells:
        cell.source = change(only_solution(cell.source))
    return [
        Block(block.exercise, *(_solved(cells) for cells in (block.before, block.answer, block.after)))
        for block in restore(solved, handed_out)
    ]


def _solved(cells: Iterable[CodeCell]) -> list[CodeCell]:
    return [replace(cell, role=SOLVED, printed="") for cell in cells]


def handing_over(lesson: Lesson, solved: Sequence[Block], count: int, own: Sequence[Block]) -> CodeCell:
    """The cell that ends the solution's first blocks, and restores the learner's own definitions."""
    secret = [name for block in solved[:count] for name in _answers_alone(lesson, solved, block, count)]
    answers = [cell.source for block in own[:count] for cell in block.own]
    arguments = f"{lesson.id!r}, {secret!r}, {answers!r}"
    module = f"__import__({__name__!r}, fromlist=['hand_over'])"
    return CodeCell(f"{module}.hand_over(get_ipython(), {arguments})", SOLVED, "")


def _answers_alone(lesson: Lesson, solved: Sequence[Block], block: Block, count: int) -> list[str]:
    """The variables that an exercise asks for, without those that the rest of the lesson uses."""
    cells = [cell for each in solved for cell in each.before]
    cells += [cell for each in solved if each is not block for cell in each.after]
    cells += [cell for each in solved[count:] for cell in each.answer]
    used = {word for cell in cells for word in re.findall(r"\w+", cell.source)}
    return [name for name in lesson[block.exercise].variables if name not in used]


def hand_over(shell: Any, lesson: str, secret: Collection[str], answers: Iterable[str]) -> None:
    """In the kernel: forget the solution's own values, and define what else the learner's answers did."""
    LessonRecord(Home(default_home()), lesson).path.unlink(missing_ok=True)
    linecache.clearcache()
    for name in secret:
        shell.user_ns.pop(name, None)
    looking: set[str] = set()
    define(
        (
            statement
            for source in answers
            for statement in defining(source, shell.transform_cell, looking)
            if not names(statement) <= set(shell.user_ns)
        ),
        shell.user_ns,
    )
