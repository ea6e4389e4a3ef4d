"""Finds an assignment's column in the roster, and its maximum.

The rules, in order of priority:

    --column NAME                 the instructor's choice
    Homework (501)                the column that the assignment already has
    Grade, Total Score            the points in an export of one assignment
    Hands-on with psql (102)      the lesson's title, unless the column is for something else, such as a quiz
    Lesson 05 (98765)             the lesson's number
    05 Hands-on with psql         a new column, if the roster has no free one that might be meant

Lessons that the instructor gives the same column in one run become one assignment, with one mark.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence

from aurora_lab.grader.counting import format_points
from aurora_lab.grader.lesson_info import lesson_titles
from aurora_lab.grader.submissions.assignments import (
    THIS_RUN,
    Assignment,
    AssignmentError,
    AssignmentOptions,
    Assignments,
)
from aurora_lab.grader.submissions.column_maxima import TYPED_PATTERN, read_column_maximum
from aurora_lab.grader.submissions.column_roles import KEYWORDS, is_keyword, normalize_text
from aurora_lab.grader.submissions.roster import MOODLE, Roster

PLATFORM_SUFFIX_PATTERN = re.compile(
    r"\(\d+\)\s*$|\[[^\]]*\]\s*(?:\|\s*\d+)?\s*$|(?:points grade\s*)?<[^>]*>\s*$|points grade$",
    re.IGNORECASE,
)
"""Matches the suffixes that Canvas, Blackboard and Brightspace add to an assignment's name."""
MOODLE_HEADER_PATTERN = re.compile(r"[^\d:\uff1a]+[:\uff1a] ?(?P<name>.+) \((?P<display>[^\d()]+)\)")
"""Matches a column in the export of Moodle's gradebook: `Assignment: Week 1 (Real)`, `Devoir : Week 1 (Brut)`."""
PLATFORM_ID_PATTERN = re.compile(r"(?:\((\d+)\)|\| *(\d+))$")
"""Matches the id that stays when an assignment is renamed on Canvas or Blackboard."""


def with_joint_lessons(
    lessons: Collection[str], assignments: Assignments, roster: Roster | None, names: Mapping[str, str]
) -> frozenset[str]:
    """Add the lessons that share a mark with one of `lessons`, unless `names` moves that one to another column."""
    complete = set(lessons)
    for lesson in lessons:
        assignment = assignments.get(lesson)
        name = names.get(lesson) or names.get(THIS_RUN)
        if not (roster and name) or find_column(roster, name) == find_column(roster, assignment.column):
            complete.update(assignment.lessons)
    return frozenset(complete)


def assign_columns(
    roster: Roster, assignments: Assignments, lessons: Collection[str], options: AssignmentOptions
) -> list[str]:
    """Set the column and maximum of each of `lessons`, and return a note on each mark. Raise AssignmentError."""
    names = options.columns
    previous_columns = {lesson: find_column(roster, assignments.get(lesson).column) for lesson in lessons}
    for key, name in names.items():
        targets = lessons if key == THIS_RUN else [key]
        for lesson in targets:
            assignments.add(lesson).column = _find_named_column(roster, name, min(targets))
    by_column: defaultdict[str, list[str]] = defaultdict(list)
    for lesson in sorted(lessons):
        assignment = assignments.add(lesson)
        if lesson not in names and THIS_RUN not in names:
            named = [other for other in assignment.lessons if other in names]
            first = assignments.first_part(lesson)
            assignment.column = _propose_column(roster, assignment if named else first, assignments)
        is_new = visible_name(assignment.column) == _new_name(lesson)
        if is_new or find_column(roster, assignment.column) != previous_columns[lesson]:
            assignment.maximum = None
        by_column[assignment.column].append(lesson)
    for column, joint in by_column.items():
        is_chosen = set(joint) <= {*options.lessons, *names} or joint == assignments.get(joint[0]).lessons
        if len(joint) > 1 and not is_chosen:
            raise AssignmentError(
                f"Lessons {joint[0]} and {joint[1]} would share the column “{column}”. Name the assignment's with "
                f"--lesson, such as --lesson {joint[-1]}, or --lesson {','.join(joint)} for one mark from all."
            )
        assignments.join(joint)
    notes = []
    for joint in by_column.values():
        notes.append(_set_maximum(roster, [*map(assignments.get, joint)], assignments.sum_points(joint)))
        notes += _describe_shared_column(roster, assignments.get(joint[0]), assignments)
    return notes


def find_column(roster: Roster, header: str) -> int | None:
    """Return the column that had this header, which the platform may have extended or the instructor renamed."""
    matches = _columns_named(roster, header)
    if not matches and (old := PLATFORM_ID_PATTERN.search(header)):
        matches = [
            number
            for number, name in _mark_columns(roster).items()
            if (new := PLATFORM_ID_PATTERN.search(name)) and new.groups() == old.groups()
        ]
    matches = matches or _columns_named(roster, visible_name(header))
    return matches[0] if len(matches) == 1 else None


def _mark_columns(roster: Roster) -> dict[int, str]:
    return {
        number: name
        for number, name in enumerate(roster.header[: len(roster.header) - roster.is_brightspace])
        if name and roster.roles[number] is None and not _is_detail(name)
    }


def _columns_named(roster: Roster, name: str) -> list[int]:
    """Return the columns with this header, or else those that the platform shows under this name."""
    columns = _mark_columns(roster)
    for convert in (str, visible_name):
        for normalize in (str, normalize_text):
            if name and (
                matches := [
                    key for key, other in columns.items() if normalize(convert(other)) == normalize(name)
                ]
            ):
                return matches
    return []


def _find_named_column(roster: Roster, name: str, lesson: str) -> str:
    matches = [roster.header[number] for number in _columns_named(roster, name)]
    if len(matches) == 1:
        return matches[0]
    if matches:
        raise AssignmentError(
            f"Several columns are called “{name}”. Give the whole header: {_quote(matches)}."
        )
    if normalize_text(visible_name(name)) == normalize_text(_new_name(lesson)):
        return _new_header(roster, lesson)
    available = ", ".join(_mark_columns(roster).values()) or "no column for marks"
    raise AssignmentError(f"The roster has no column “{name}” for lesson {lesson}. It has: {available}.")


def _propose_column(roster: Roster, assignment: Assignment, assignments: Assignments) -> str:
    lesson = assignment.lesson
    if (column := find_column(roster, assignment.column)) is not None:
        return roster.header[column]
    is_new = visible_name(assignment.column) == _new_name(lesson)
    if assignment.column and not is_new and roster.assignment_column is None:
        raise AssignmentError(
            f"Lesson {lesson} goes into the column “{assignment.column}”, which this roster lacks. Export the "
            "roster with that column, or name another with --column NAME."
        )
    taken = {find_column(roster, other.column) for other in assignments}
    free = {number: name for number, name in _mark_columns(roster).items() if number not in taken}
    candidates = _best_matches(free.values(), lesson)
    # A roster without a maximum column may be an instructor's own list, so prefer a column named after the lesson.
    if (column := roster.assignment_column) is not None and (
        not candidates or roster.find_companion_column(column, "maximum") is not None
    ):
        return roster.header[column]
    if len(candidates) == 1:
        return candidates[0]
    if not candidates and not is_new:
        candidates = [name for number, name in free.items() if _may_be_assignment(roster, number)]
    if candidates:
        raise AssignmentError(
            f"Which column is for lesson {lesson}? Add --column with one of {_quote(candidates)}, or with "
            f"“{_new_name(lesson)}” for a new column. Nothing was graded."
        )
    if roster.is_moodle_worksheet and roster.has_ids_of(MOODLE):
        raise AssignmentError(
            "The roster looks like Moodle's grading worksheet, but has no column for points with its maximum after it, "
            "and Moodle would ignore a new one. Give the assignment the grade type Point, and download the worksheet "
            "again. Or name the column and its maximum with --column and --out-of. Nothing was graded."
        )
    return _new_header(roster, lesson)


def _may_be_assignment(roster: Roster, column: int) -> bool:
    """Return whether a column is a platform's assignment, and not named after a lesson, a quiz or the like."""
    name = roster.header[column]
    words = _column_words(name)
    if _has_keyword(words, "other") or any(
        _score_by_title(name, title) or _score_by_number(name, lesson) > 1
        for lesson, title in lesson_titles().items()
    ):
        return False
    has_maximum = roster.find_companion_column(column, "maximum") is not None
    return has_maximum or _strip_platform_suffix(name) != name


def _set_maximum(roster: Roster, parts: Sequence[Assignment], points: float) -> str:
    """Set the maximum that an assignment's marks are scaled to, and return the note on the column.

    Keep the old maximum if the roster states none, as when a spreadsheet has lost Canvas's "Points Possible".
    """
    first = parts[0]
    column = find_column(roster, first.column)
    out_of = next((part.out_of for part in parts if part.out_of), None)
    try:
        stated = None if column is None else read_column_maximum(roster, column)
    except ValueError as error:
        if out_of is None:
            raise AssignmentError(
                f"The column “{first.column}” for {first.label} {error}. Change it on the platform and export "
                "the roster again, or give the number for a perfect notebook: --out-of NUMBER."
            ) from error
        stated = None
    maximum = out_of or stated or (points if column is None else first.maximum) or None
    for part in parts:
        part.maximum = maximum
    place = "gets a new column," if column is None else "goes into the column"
    subject = f"The sum of {first.label}" if first.joint_lessons else f"Lesson {first.lesson}"
    note = f"{subject} {place} “{first.column}”."
    note += f" {_describe_scale(points, maximum)}"
    if stated and stated != maximum:
        note += f" That maximum is from --out-of. The roster says {format_points(stated)}."
    if column is None and roster.is_brightspace:
        note += " When Brightspace offers to create the grade item, give it that maximum."
    if column is None and roster.is_canvas_gradebook:
        note += " When Canvas asks what the column is, choose a new assignment with that maximum."
    if column is None and (
        roster.is_blackboard or {"Last Name", "Username", "Last Access"} <= set(roster.header)
    ):
        note += (
            " Blackboard may not import a new column as points. To be sure, first add an item with that name and "
            "maximum to its Gradebook, and use Download Gradebook again."
        )
    return note


def _describe_scale(points: float, maximum: float | None) -> str:
    if maximum is None:
        out_of = f", out of {points:g}" if points else ""
        return (
            f"The roster gives no maximum for it, so points are entered as earned{out_of}. "
            "If it has another maximum, add --out-of NUMBER."
        )
    text = f"Its maximum is {format_points(maximum)}"
    if maximum == points:
        return f"{text}, like the lesson's."
    example = f": {points:g} of {points:g} is entered as {format_points(maximum)}" if points else ""
    return f"{text}, so points are scaled{example}."


def _describe_shared_column(roster: Roster, assignment: Assignment, assignments: Assignments) -> list[str]:
    """Warn if another assignment uses the same column. Raise AssignmentError if its marks are certainly there.

    In an instructor's own lists, and in exports of one assignment, the same header may be another column each week.
    """
    column = find_column(roster, assignment.column)
    if column is None or column == roster.assignment_column:
        return []
    notes = []
    for other in assignments.first_parts():
        if other is assignment or find_column(roster, other.column) != column:
            continue
        if other.marks and _strip_platform_suffix(assignment.column) != assignment.column:
            raise AssignmentError(
                f"The column “{assignment.column}” has the marks for {other.label}, not {assignment.label}. Check "
                f"--column and the download. For one mark from all, write --lesson "
                f"{','.join(sorted([*other.lessons, *assignment.lessons]))}. If the earlier marks belong elsewhere, "
                f"first grade --lesson {','.join(other.lessons)} with their --column. Nothing was graded."
            )
        notes.append(f"That is also the column of {other.label}. If it is wrong, add --column NAME.")
    return notes


def _new_name(lesson: str) -> str:
    return f"{lesson} {lesson_titles().get(lesson, 'lesson')}"


def _new_header(roster: Roster, lesson: str) -> str:
    """Brightspace imports a numeric column only if its header says so. Raise AssignmentError."""
    if roster.is_brightspace and roster.find_column("endofline") is None:
        raise AssignmentError(
            f"The roster is Brightspace's, in a language in which `grade` can't add a column for lesson {lesson}. "
            "Create the grade item in Brightspace, export the grades again, and name it with --column. Nothing was "
            "graded."
        )
    is_brightspace = roster.is_brightspace or "OrgDefinedId" in roster.header
    return _new_name(lesson) + (" Points Grade" if is_brightspace else "")


def _quote(names: Sequence[str]) -> str:
    return ", ".join(f"“{name}”" for name in names)


def _is_detail(name: str) -> bool:
    """Return whether a column describes another one, as Gradescope's `Lesson 05 - Max Points` does."""
    return any(is_keyword(name.rpartition(" - ")[2], kind) for kind in ("maximum", "lateness", "time"))


def _best_matches(names: Collection[str], lesson: str) -> list[str]:
    """Return the names that best match a lesson's title, or else its number."""
    title = lesson_titles().get(lesson, "")
    for scores in (
        [_score_by_title(name, title) for name in names],
        [_score_by_number(name, lesson) for name in names],
    ):
        if best := max(scores, default=0):
            return [name for name, score in zip(names, scores, strict=True) if score == best]
    return []


def _score_by_title(name: str, title: str) -> int:
    """Score how well a column's name matches a lesson's title. 0 means no match."""
    words = _column_words(name)
    title_words = _column_words(title)
    for start in range(len(words)):
        end = start + len(title_words)
        if title_words and words[start:end] == title_words:
            rest = words[:start] + words[end:]
            return 0 if _has_keyword(rest, "other") else 100 - len(rest)
    return 0


def _score_by_number(name: str, lesson: str) -> int:
    """Score how well a column's name matches a lesson's number. `Lesson 5` matches 05, but `Homework 5` doesn't."""
    words = _column_words(name)
    if _has_keyword(words, "other") or re.search(rf"(?<!\d){lesson}[.:/-]\d|\d[.:/-]{lesson}(?!\d)", name):
        return 0
    if lesson in words:
        return 2 if _has_keyword(words, "lesson") or len(words) == 1 else 1
    return 2 if str(int(lesson)) in words and _has_keyword(words, "lesson") else 0


def visible_name(header: str) -> str:
    """Return a column's name without what the platform's export adds, and without a maximum such as `(10 points)`."""
    name = _strip_platform_suffix(header)
    if name != header and (match := MOODLE_HEADER_PATTERN.fullmatch(header)):
        name = match["name"]
    return TYPED_PATTERN.sub("", name.strip()).rstrip(" ([")


def _strip_platform_suffix(header: str) -> str:
    """Keep Moodle's suffix where it tells a column of percentages or letters from the same item's points."""
    match = MOODLE_HEADER_PATTERN.fullmatch(header)
    if match and not (is_keyword(match["display"], "percentage") or is_keyword(match["display"], "letter")):
        return header[: match.end("name")]
    return PLATFORM_SUFFIX_PATTERN.sub("", header)


def _column_words(name: str) -> list[str]:
    name = TYPED_PATTERN.sub("", _strip_platform_suffix(name))  # `(10 points)` isn't lesson 10
    return [normalize_text(word) for word in re.findall(r"\w+", name)]


def _has_keyword(words: Iterable[str], kind: str) -> bool:
    """Return whether any of `words` is listed under `kind` in words.toml."""
    return not set(words).isdisjoint(KEYWORDS["gradebook"][kind].split())
