"""Parses a lesson's authored source: a jupytext percent file with front matter and marked cells.

The marker after `# %%` gives a cell's role:

    exercise="05.1"     the learner's answer, with the solution between SOLUTION_BEGIN and SOLUTION_END
    predict="05.1"      the learner's prediction before the experiment, also with a solution
    check="05.1"        the call of the check
    explains="05.1"     (Markdown) what the exercise has shown, which is covered until it has passed
    tags=["result"]     (Markdown) text that gives a prediction away, which is covered until the code cell above has run
    tags=["lead-in"]    (Markdown) text below a prediction or check that gives nothing away
    tags=["real-aws"]   an optional cell for a real account
    tags=["instructor"] (Markdown) teaching notes, which learners don't get
    picture="goal.png"  (Markdown) the picture `attachment:goal.png`, from `solutions/pictures/`
    no marker           a given cell: Markdown, or code that the learner runs unchanged

A lesson's honesty table compares the lab with real Aurora. Below each row, `<!-- held by test_x, test_y | test_z -->`
names the tests that verify the row's first two columns. These lines are removed from notebooks.
"""

import hashlib
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import accumulate
from pathlib import Path
from typing import Any

from aurora_lab.course.formats import light_schema  # noqa: F401 - must precede any import of jsonschema

# isort: split

from difflib import get_close_matches

import yaml
lazy import jupytext  # type: ignore[import-untyped]

from aurora_lab.course.places import CourseError

ANSWER_PROMPT = "# Your answer goes here."
SOLUTION_BEGIN = "### BEGIN SOLUTION"
SOLUTION_END = "### END SOLUTION"
HELD_BY = re.compile(r"\n<!-- held by (.*) -->")
"""Matches the comment that names the tests for a row of the honesty table."""
OPTIONAL_HEADING = "Optional"
"""Exercises under a heading that contains this text are optional."""
ROLE_BY_MARKER = {"exercise": "answer", "predict": "prediction", "check": "check"}
GIVEN = "given"
REAL_AWS = "real-aws"
INSTRUCTOR = "instructor"
EXPLANATION = "explanation"
LEAD_IN = "lead-in"
RESULT = "result"
CELL_KEYWORDS = ("tags", "explains", "picture", INSTRUCTOR, REAL_AWS, RESULT)
_CELL_MARKER = re.compile(r"\s*#\s*%%+(?:\s|$)")
_TARGET = r"[A-Za-z_][\w.]*(?:\[[^]]*\])?"
_DEFINITION = re.compile(rf"def (\w+)|((?:{_TARGET}(?:, | = ))*{_TARGET}) = ")
_PLACEHOLDER_TO_FILL = re.compile(r"^[^\"'(\[{]*\w(?:,| =) \w.* = |= (?:\[\]|\{\})")
_CONTINUATION_CHARS = ' )]}#"'
"""A line that starts with one of these doesn't start a statement."""
LEARNER_ROLES = frozenset({"answer", "prediction"})
"""The roles of the cells that belong to the learner."""


class SourceError(CourseError):
    """A lesson's source is invalid. The message gives the location."""


@dataclass(frozen=True, slots=True)
class FrontMatter:
    lesson: str
    title: str
    minutes: int
    objectives: tuple[str, ...]
    when_late: str
    """Advice on what to skip if time is short, or ""."""


@dataclass(frozen=True, slots=True)
class SourceCell:
    kind: str
    """`code` or `markdown`."""
    source: str
    role: str
    """answer, prediction, check, explanation, given, real-aws or instructor."""
    exercise: str
    """The exercise's id, or ""."""
    id: str
    """Unique in the lesson; the same in every build."""
    picture: str = ""
    tags: tuple[str, ...] = ()
    explains: str = ""
    """The id of the exercise that an explanation belongs to."""
    location: str = field(default="", compare=False)
    """`FILE:LINE` of the cell's marker."""


@dataclass(frozen=True, slots=True)
class LessonSource:
    path: Path
    front_matter: FrontMatter
    cells: tuple[SourceCell, ...]

    def picture_path(self, cell: SourceCell) -> Path:
        return self.path.parent / "pictures" / cell.picture


def read_source(path: Path) -> LessonSource:
    """Parse a lesson's source file. Raise SourceError if it is unreadable or invalid."""
    source, problems = parse_source(path)
    if problems:
        raise SourceError("\n".join(problems))
    return source


def parse_source(path: Path) -> tuple[LessonSource, list[str]]:
    """Return as much of a source as can be parsed, and its problems. Raise SourceError if it is unreadable."""
    try:
        text = path.read_text(encoding="utf-8-sig")
        notebook = jupytext.reads(text, fmt="py:percent")
    except (OSError, ValueError, TypeError, yaml.YAMLError) as error:
        raise SourceError(f"{path} cannot be read: {error}") from error
    problems = []
    try:
        front_matter = _parse_front_matter(notebook.metadata["aurora_lab"])
    except (KeyError, TypeError, ValueError) as error:
        problems.append(
            f"{path}:1: the front matter needs jupyter: aurora_lab: with lesson, title and a number of minutes. "
            f"It may have a list of objectives, and when_late ({error})."
        )
        front_matter = FrontMatter(path.name[:2], "", 0, (), "")
    # Text above the first marker is a cell, too, so count from the end.
    markers = [number for number, line in enumerate(text.split("\n"), 1) if _CELL_MARKER.match(line)]
    cells = [(f"{path}:{markers.pop() if markers else 1}", cell) for cell in reversed(notebook.cells)]
    return LessonSource(
        path, front_matter, tuple(_parse_cells(front_matter, cells[::-1], problems))
    ), problems


def _parse_front_matter(metadata: Any) -> FrontMatter:
    if unknown := set(metadata) - set(FrontMatter.__annotations__):
        raise ValueError(f"{unknown.pop()!r} is none of these")
    objectives = dict(metadata).get("objectives") or []
    if not (isinstance(objectives, list) and all(isinstance(item, str) for item in objectives)):
        raise TypeError("an objective with a colon needs quotes, and each needs a dash")
    return FrontMatter(
        lesson=str(metadata["lesson"]),
        title=str(metadata["title"]),
        minutes=int(metadata["minutes"]),
        objectives=tuple(objectives),
        when_late=str(metadata.get("when_late") or ""),
    )


def _parse_cells(
    front_matter: FrontMatter, cells: list[tuple[str, Any]], problems: list[str]
) -> Iterator[SourceCell]:
    id_counts: Counter[str] = Counter()
    for location, cell in cells:
        markers = {name: str(cell.metadata[name]) for name in ROLE_BY_MARKER if name in cell.metadata}
        if len(markers) > 1:
            problems.append(f"{location}: a cell can have only one of the markers {', '.join(markers)}.")
        tags = cell.metadata.get("tags", ())
        tags = (tags,) if isinstance(tags, str) else tuple(tags)
        # With a typo, learners would get the instructor's notes. Other tools' tags are allowed.
        for word in map(str, (*cell.metadata, *tags)):
            if (meant := get_close_matches(word.lower(), CELL_KEYWORDS, 1, 0.8)) and [word] != meant:
                problems.append(f"{location}: {word!r} is unknown. Did you mean {meant[0]!r}?")
        marker, exercise = next(iter(markers.items()), ("", ""))
        explains = str(cell.metadata.get("explains", ""))
        role = ROLE_BY_MARKER.get(marker) or next(
            (tag for tag in (REAL_AWS, INSTRUCTOR) if tag in tags), EXPLANATION if explains else GIVEN
        )
        if explains and (
            cell.cell_type != "markdown" or not id_counts[f"check-{explains.replace('.', '-')}"]
        ):
            problems.append(
                f"{location}: an explanation must be a Markdown cell below the check of {explains}."
            )
        if exercise and not re.fullmatch(rf"{re.escape(front_matter.lesson)}\.\d+", exercise):
            problems.append(f"{location}: {exercise!r} is not an exercise of lesson {front_matter.lesson}.")
        if role == INSTRUCTOR and cell.cell_type != "markdown":
            problems.append(f"{location}: notes for instructors must be in a Markdown cell.")
        text = HELD_BY.sub("", _uncomment_file(cell.source))
        if role in LEARNER_ROLES and not has_solution(text):
            problems.append(
                f"{location}: the {role} of {exercise} has no solution between `{SOLUTION_BEGIN}` and `{SOLUTION_END}`."
            )
        name = f"{role}-{exercise.replace('.', '-')}" if exercise else _cell_id_from_hash(text)
        id_counts[name] += 1
        yield SourceCell(
            kind=str(cell.cell_type),
            source=text,
            role=role,
            exercise=exercise,
            id=name if id_counts[name] == 1 else f"{name}-{id_counts[name]}",
            picture=str(cell.metadata.get("picture", "")),
            tags=tags,
            explains=explains,
            location=location,
        )


def _uncomment_file(source: str) -> str:
    """Uncomment the body of a `%%writefile` cell, which isn't Python. jupytext does so only for languages it knows."""
    return re.sub(r"^# ?", "", source, flags=re.MULTILINE) if source.startswith("%%writefile ") else source


def is_optional_heading(heading: str) -> bool:
    return OPTIONAL_HEADING in heading


def find_solution(source: LessonSource, exercise: str) -> str:
    """Return the solution in an exercise's answer cell, or "" if there is no such cell."""
    answers = [cell for cell in source.cells if (cell.role, cell.exercise) == ("answer", exercise)]
    return strip_solution_markers(answers[0].source) if answers else ""


def _cell_id_from_hash(source: str) -> str:
    return f"cell-{hashlib.sha256(source.encode()).hexdigest()[:10]}"


def has_solution(source: str) -> bool:
    """Return whether a cell has exactly one pair of solution markers, in order."""
    markers = [line.strip() for line in source.splitlines() if line.strip() in (SOLUTION_BEGIN, SOLUTION_END)]
    return markers == [SOLUTION_BEGIN, SOLUTION_END]


def strip_solution(source: str) -> str:
    """Return the cell as the learner gets it, with a comment in place of the solution.

    The comment goes above placeholder lines such as `version = ...`, because learners edit those.
    """
    lines = source.splitlines()
    begin, end = (
        next((index for index, line in enumerate(lines) if line.strip() == marker), len(lines))
        for marker in (SOLUTION_BEGIN, SOLUTION_END)
    )
    if begin == len(lines):
        return source
    before = lines[:begin]
    solved = lines[begin + 1 : end]
    after = lines[end + 1 :]
    prompt_index = _answer_prompt_index(before, {name for line in solved for name in _defined_targets(line)})
    before.insert(prompt_index, lines[begin].replace(SOLUTION_BEGIN, ANSWER_PROMPT))
    return "\n".join([*before, *after])


def _answer_prompt_index(before: list[str], redefined: set[str]) -> int:
    """Return the index in `before` at which to insert the "Your answer goes here" comment.

    The comment goes above the trailing statements that the solution redefines, because learners edit those. It goes
    at the end if one of them only prepares variables for the answer, such as `first, second = ..., ...` or an empty
    list.
    """
    quotes = [0, *accumulate(line.count('"""') for line in before)]
    statement_starts = [
        line_number
        for line_number, line in enumerate(before)
        if line and line[0] not in _CONTINUATION_CHARS and quotes[line_number] % 2 == 0
    ]
    index = len(before)
    while statement_starts and redefined.issuperset(_defined_targets(before[statement_starts[-1]]) or {""}):
        index = statement_starts.pop()
        if _PLACEHOLDER_TO_FILL.search(before[index]):
            return len(before)
    earlier = {name for line_number in statement_starts for name in _defined_targets(before[line_number])}
    return len(before) if earlier & redefined else index


def _defined_targets(line: str) -> set[str]:
    """Return the names, and targets such as `os.environ["ENGINE"]`, that an unindented line assigns or defines."""
    match = _DEFINITION.match(line)
    return set(re.split(", | = ", match[1] or match[2])) if match else set()


def strip_solution_markers(source: str) -> str:
    """Return the solved cell without its markers, as a learner might have written it."""
    markers = (SOLUTION_BEGIN, SOLUTION_END)
    return "\n".join(line for line in source.splitlines() if line.strip() not in markers)
