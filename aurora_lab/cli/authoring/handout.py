"""The course for a class that is graded: the project without solutions, notes, and the answers that tests try.

A check needs the explanations of known mistakes, but not the wrong answers themselves, from which one could read the
right ones. These are cut out of its code, with the functions and constants that nothing else needs.
"""

from __future__ import annotations

import ast
import re
import shutil
from collections.abc import Container, Iterator, Mapping, Sequence
from functools import cache
from itertools import accumulate
from pathlib import Path

from aurora_lab.course.exercises import Exercise, Lesson
from aurora_lab.course.lesson_source import INSTRUCTOR, LessonSource, find_solution
from aurora_lab.course.own_words import WORD_TABLE_FILE, lessons_with_variants, write_lesson_variant
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.grader.submissions.class_words import ClassWords
from aurora_lab.grader.submissions.people import Roster

KEPT = (
    "aurora_lab",
    "lessons",
    "checks",
    "docker",
    ".devcontainer",
    "pyproject.toml",
    "README.md",
    "LICENSE",
)
"""What learners get, as far as it is there. Their README's links to the rest lead nowhere."""
LEFT_OUT = shutil.ignore_patterns("__pycache__", ".*_cache", "tests", "grading", "conftest.py")
"""The tests have the answers, too, and the tools for grading are the teacher's."""
PACKAGE = "aurora_lab"
TEACHERS: Mapping[str, Mapping[str, int | None]] = {
    "Wrong": {"source": 0, "undo": 2},
    "Prediction": {"tempting": 3, "ask": 4},
    "exercise": {"leaves": None},
}
"""What learners don't get of an exercise: arguments by name, and the place of those that may be given without it."""


def hand_out(places: CoursePaths, target: Path) -> None:
    """Write the course for learners to a new folder. Raises CourseError, OSError."""
    if target.exists() and any(target.iterdir()):
        raise CourseError(f"{target} is not empty. Name a new folder.")
    if not (places.root / "pyproject.toml").exists():
        raise CourseError("This needs the project's repository, and not the installed package.")
    target.mkdir(parents=True, exist_ok=True)
    for name in KEPT:
        source = places.root / name
        if source.is_dir():
            # The package has a folder `grading` of its own, with which learners' own checks have nothing to do.
            ignore = LEFT_OUT if name != PACKAGE else shutil.ignore_patterns("__pycache__")
            shutil.copytree(source, target / name, ignore=ignore)
        elif source.exists():
            shutil.copy(source, target / name)
    for lesson in places.lesson_numbers():
        files = CoursePaths(target).check_files(lesson)
        texts = _without_answers(tuple(path.read_text(encoding="utf-8") for path in files))
        for path, text in zip(files, texts, strict=True):
            path.write_text(text, encoding="utf-8")


def hand_out_to(places: CoursePaths, target: Path, roster: Roster, seed: str) -> list[Path]:
    """Write a course for each learner of a class, with words of their own; the folders. Raises CourseError, OSError."""
    if target.exists() and any(target.iterdir()):
        raise CourseError(f"{target} is not empty. Name a new folder.")
    names: dict[str, int] = {}
    for number in roster.people():
        name = re.sub(r"[^\w .-]", "_", roster.name_of(number)).strip(" .") or str(number)
        names[name if name not in names else f"{name} {number}"] = number
    words = ClassWords(places, roster, seed)
    for name, number in names.items():
        theirs = CoursePaths(target / name)
        hand_out(places, theirs.root)
        for lesson in lessons_with_variants(places.checks):
            write_lesson_variant(theirs, lesson, words.keys[number], theirs, roster.name_of(number))
        (theirs.checks / WORD_TABLE_FILE).unlink()
    return [target / name for name in names]


@cache
def _without_answers(texts: Sequence[str]) -> Sequence[str]:
    """The files of a lesson's checks, with "" for answers, for notes, and for what only these were made of."""
    files = [ast.parse(text) for text in texts]
    read = _read_in(files, ())
    empty = more = {part: '""' for file in files for part in _teachers_parts(file)}
    while more:
        unread = [before - now for before, now in zip(read, _read_in(files, empty), strict=True)]
        more = {
            part: f'{" = ".join(names)} = ""'
            for file, gone in zip(files, unread, strict=True)
            for part in file.body
            if part not in empty and (names := _defined(part)) and gone.issuperset(names)
        }
        empty = {**empty, **more}
    return [_with(text, file, empty) for text, file in zip(texts, files, strict=True)]


def _teachers_parts(file: ast.Module) -> Iterator[ast.AST]:
    for call in ast.walk(file):
        if isinstance(call, ast.Call):
            places = TEACHERS.get(getattr(call.func, "attr", getattr(call.func, "id", "")), {})
            yield from (part for place, part in enumerate(call.args) if place in places.values())
            yield from (given.value for given in call.keywords if given.arg in places)


def _read_in(files: Sequence[ast.Module], empty: Container[ast.AST]) -> Sequence[set[str]]:
    """The names that each file reads outside the parts in `empty`, and the public names that any of them reads."""

    def names(node: ast.AST) -> Iterator[str]:
        if node not in empty:
            if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load):
                yield node.id
            for each in ast.iter_child_nodes(node):
                yield from names(each)

    read = [set(names(file)) for file in files]
    public = {name for each in read for name in each if not name.startswith("_")}
    return [each | public for each in read]


def _defined(part: ast.stmt) -> Sequence[str]:
    """The names that a function or an assignment defines."""
    if isinstance(part, ast.FunctionDef):
        return [part.name]
    targets = part.targets if isinstance(part, ast.Assign) else []
    return [node.id for target in targets for node in ast.walk(target) if isinstance(node, ast.Name)]


def _with(text: str, file: ast.Module, parts: Mapping[ast.AST, str]) -> str:
    """A file's code with other code in the place of some parts."""
    code = text.encode()
    lines = [0, *accumulate(map(len, code.splitlines(keepends=True)))]
    found = [part for part in ast.walk(file) if part in parts and isinstance(part, ast.expr | ast.stmt)]
    for part in sorted(found, key=lambda part: (part.lineno, part.col_offset), reverse=True):
        begin = lines[part.lineno - 1] + part.col_offset
        end = lines[(part.end_lineno or 0) - 1] + (part.end_col_offset or 0)
        code = code[:begin] + parts[part].encode() + code[end:]
    return code.decode()


# An instructor's notes on a lesson: remarks from its source, predictions, answers and known mistakes.


def instructor_notes(source: LessonSource, lesson: Lesson) -> str:
    """A lesson's notes as Markdown: what its source says to instructors, and each exercise with its answers."""
    front = source.front_matter
    parts = [
        f"# {front.lesson} · {front.title}: notes for instructors",
        f"{front.minutes} minutes, {len(lesson.exercises)} exercises. When late: {front.when_late}",
        "\n".join(["Afterwards a learner can:", "", *(f"- {item}" for item in front.objectives)]),
    ]
    question = ""
    for cell in source.cells:
        if cell.role == INSTRUCTOR:
            parts.append(cell.source)
        elif cell.kind == "markdown":
            question = _question(cell.source) or question
        elif cell.role == "answer":
            item = lesson[cell.exercise]
            parts.append(f"## {item.id} {item.title}")
            if told := item.prediction:
                parts += [question, f"It's **{told.right}**. {told.why}"]
                parts += [f"Tempting: {told.tempting}"] if told.tempting else []
                parts += [f"Ask: {told.ask}"] if told.ask else []
            parts += _answers(item, find_solution(source, cell.exercise))
    return "\n\n".join(parts) + "\n"


def _question(prose: str) -> str:
    """The prediction that a cell asks for, without what to do with the letter."""
    found = re.search(r"\*\*Predict.*?(?=\n\n(?!- )|\Z)(?:\n\n- .*?(?=\n\n|\Z))?", prose, re.DOTALL)
    return found[0] if found else ""


def _answers(item: Exercise, answer: str) -> Iterator[str]:
    language = "bash" if answer.startswith("%%bash") else "python"
    yield f"```{language}\n{answer}\n```"
    yield "\n".join(
        ["Known mistakes:", "", *(f"- `{name}`: {wrong.explanation}" for name, wrong in item.wrong.items())]
    )
