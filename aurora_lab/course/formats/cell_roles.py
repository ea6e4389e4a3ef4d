"""Says what each cell of a learner's notebook is, and which exercise it belongs to.

This is the one rule for the grader, undo, the notice about outside work, `watch` and JupyterLab's plugins: **a cell
belongs to the exercise whose check comes next.** Only cells that were added right below a check stay with that check.

Editors copy a cell's mark along with it, so a mark is only a hint. The lesson's cells are recognized by their text, and
those that are in the lesson's order are the landmarks between which all other cells are placed.

    a cell that                                                      has the role
    has a given cell's text or a part of it, or is its edited self   given
    is the answer cell, or a part of it, or has swallowed it         answer
    was added next to the answer cell, or copied from the lesson     answer
    was added anywhere else, or only calls `lab.hint` and the like   own
"""

import re
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import lru_cache

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_matching import (
    HEADING,
    LAB_CALL,
    ONLY_LAB_CALLS,
    code_and_headings,
    first_heading,
    normalize_source,
)
from aurora_lab.course.formats.lesson_source import GIVEN, LEARNER_ROLES, REAL_AWS
from aurora_lab.course.formats.notebooks import Notebook

ANSWER = "answer"
PREDICTION = "prediction"
CHECK = "check"
OWN = "own"
CHECK_LINE = re.compile(r"""^lab\.check\( *["'](\d\d\.\d+)["'] *\);? *(?:#.*)?$""", re.MULTILINE)


@dataclass(frozen=True, slots=True, eq=False)
class Original:
    """A code cell or a heading of the lesson, as the learner got it."""

    id: str
    role: str
    exercise: str
    source: str
    is_test: bool
    """Whether it is a given cell between an answer and its check."""


@dataclass(slots=True, eq=False)
class PlacedCell:
    """A cell of the notebook or, if `cell` is None, the place of one of the lesson's that the notebook lacks."""

    cell: Notebook | None
    originals: list[Original] = field(default_factory=list)
    """The lesson's cells that it stands for: none if it was added, and several after a merge."""
    role: str = OWN
    exercise: str = ""
    """Empty after the last check."""
    is_below_check: bool = False
    has_own_code: bool = False
    """Whether the learner has written a line of code in it."""
    previous_check: str = ""
    """For an added cell, the exercise whose check is above it in the same section, or is the lesson's last."""

    @property
    def source(self) -> str:
        return "" if self.cell is None else str(self.cell.source)

    def stands_for(self, role: str) -> bool:
        return any(original.role == role for original in self.originals)


@lru_cache(1024)
def code_lines(source: str) -> frozenset[str]:
    """Return a cell's normalized lines, without comments and cell magics."""
    lines = map(normalize_source, source.splitlines())
    return frozenset(line for line in lines if line and not line.startswith(("#", "%%")))


def place_cells(notebook: Notebook, lesson: Notebook) -> list[PlacedCell]:
    """Return the notebook's code cells in order, and between them the lesson's cells that it lacks."""
    originals = _read_originals(lesson)
    cells = [cell for cell in notebook.cells if cell.cell_type == "code" or first_heading(cell)]
    candidates = _find_candidates(cells, originals)
    landmarks = _find_landmarks([candidates[original] for original in originals])
    placed = [PlacedCell(cell) for cell in cells]
    missing: list[list[PlacedCell]] = [[] for _ in range(len(cells) + 1)]
    for index, positions in enumerate(_choose_cells(cells, originals, candidates, landmarks)):
        for position in positions:
            placed[position].originals.append(originals[index])
        if not positions and originals[index].role != HEADING:
            place = _find_place_of_missing(originals, index, landmarks, len(cells))
            missing[place].append(PlacedCell(None, [originals[index]]))
    ordered = [item for before, cell in zip(missing, placed, strict=False) for item in (*before, cell)]
    # A heading that the learner has added separates nothing.
    ordered = [item for item in (*ordered, *missing[-1]) if item.originals or not _is_prose(item)]
    _assign_exercises(ordered, _find_last_role(originals))
    _assign_roles(ordered)
    return [item for item in ordered if not _is_prose(item)]


def _is_prose(item: PlacedCell) -> bool:
    return item.cell is not None and item.cell.cell_type != "code"


def _read_originals(lesson: Notebook) -> list[Original]:
    originals = []
    exercise = last_role = ""
    for mark, cell in reversed(list(code_and_headings(lesson))):
        exercise = mark.get("exercise") or exercise
        last_role = mark["role"] if mark["role"] in (ANSWER, CHECK) else last_role
        is_test = mark["role"] == GIVEN and last_role == CHECK
        source = mark["id"] if mark["role"] == HEADING else cell.source
        originals.append(Original(mark["id"], mark["role"], exercise, source, is_test))
    return originals[::-1]


def _find_last_role(originals: Sequence[Original]) -> str:
    """Return the role of the cell that ends an exercise. A notebook of which the course has no copy may lack checks."""
    return CHECK if any(original.role == CHECK for original in originals) else ANSWER


def _find_candidates(cells: Sequence[Notebook], originals: Sequence[Original]) -> dict[Original, list[int]]:
    """Return the positions of the cells that may stand for each of the lesson's."""
    texts = [first_heading(cell) or normalize_source(cell.source) for cell in cells]
    ids = [notebooks.lesson_cell_id(cell) for cell in cells]
    answer_ids = {original.id for original in originals if original.role == ANSWER}
    code = [position for position, cell in enumerate(cells) if cell.cell_type == "code"]
    # A part of a split cell may have the text of another of the lesson's.
    unchanged = Counter(
        normalize_source(original.source) for original in originals if original.role != ANSWER
    )
    counts = Counter(texts)
    changed = {
        position: code_lines(cells[position].source)
        for position in code
        if counts[texts[position]] > unchanged[texts[position]]
    }
    checks = {position: CHECK_LINE.findall(cells[position].source) for position in changed}
    calls = {position: LAB_CALL.findall(cells[position].source) for position in code}

    def find(original: Original) -> list[int]:
        text = original.id if original.role == HEADING else normalize_source(original.source)
        copies = [position for position, other in enumerate(texts) if other == text]
        if original.role == HEADING:
            return copies
        if original.role in LEARNER_ROLES:
            call = ("predict", *original.exercise.split(".")) if original.role == PREDICTION else None
            return [position for position in code if ids[position] == original.id or call in calls[position]]
        if original.role == CHECK:
            return sorted(
                {*copies, *(position for position in checks if original.exercise in checks[position])}
            )
        if copies := [position for position in copies if cells[position].get("id") not in answer_ids]:
            return copies
        lines = code_lines(original.source)
        return [
            position
            for position, other in changed.items()
            if ids[position] == original.id
            or (other and other <= lines)
            or 2 * len(other & lines) > len(lines)
        ]

    candidates = {}
    for original in originals:
        positions = find(original)
        is_edited = _is_edited(original, [cells[position] for position in positions])
        same_id = [position for position in positions if cells[position].get("id") == original.id]
        candidates[original] = positions if is_edited else same_id or positions
    return candidates


def _find_landmarks(candidates: Sequence[Sequence[int]]) -> dict[int, int]:
    """Return the positions of the longest sequence of the lesson's cells that is in order, by their index."""
    pairs = sorted((position, index) for index, positions in enumerate(candidates) for position in positions)
    chains: list[dict[int, int]] = []
    last_indexes: list[int] = []
    for position, index in pairs:
        length = bisect_left(last_indexes, index)
        if last_indexes[length : length + 1] != [index]:
            chains[length : length + 1] = [{**(chains[length - 1] if length else {}), index: position}]
            last_indexes[length : length + 1] = [index]
    return chains[-1] if chains else {}


def _choose_cells(
    cells: Sequence[Notebook],
    originals: Sequence[Original],
    candidates: dict[Original, list[int]],
    landmarks: dict[int, int],
) -> list[list[int]]:
    """Return the positions of the cells that stand for each of the lesson's."""
    chosen: list[list[int]] = []
    for index, original in enumerate(originals):
        positions = candidates[original]
        is_edited = _is_edited(original, [cells[position] for position in positions])
        if index not in landmarks:  # It was moved, if it is there at all.
            positions = [
                position
                for position in positions
                if position not in landmarks.values() and original.role != HEADING
                if original.role not in LEARNER_ROLES or cells[position].get("id") == original.id
                if not is_edited or notebooks.lesson_cell_id(cells[position]) == original.id
            ][: None if is_edited else 1]
        elif is_edited:
            start, end = _find_gap(index, landmarks, len(cells))
            positions = [position for position in positions if start <= position <= end]
        else:
            positions = [landmarks[index]]
        # JupyterLab's split leaves the id with the lowest part.
        while original.role == ANSWER and positions and positions[0] > _find_gap(index, landmarks, 0)[0] + 1:
            if notebooks.lesson_cell_id(cells[positions[0] - 1]) != original.id:
                break
            positions = [positions[0] - 1, *positions]
        chosen.append(positions)
    # A check means nothing before the cells that set its exercise up. Whichever has moved counts as missing.
    for check in (index for index, original in enumerate(originals) if original.role == CHECK):
        for index, original in enumerate(originals):
            if (original.role, original.exercise) == (GIVEN, originals[check].exercise) and chosen[check]:
                above = [position for position in chosen[index] if position <= chosen[check][0]]
                if check in landmarks:
                    chosen[index] = above
                elif above != chosen[index]:
                    chosen[check] = []
    return chosen


def _is_edited(original: Original, candidates: Sequence[Notebook]) -> bool:
    """Return whether the notebook has no unchanged copy of a given cell, so that several cells may stand for it."""
    text = normalize_source(original.source)
    return original.role in (GIVEN, REAL_AWS) and any(
        normalize_source(cell.source) != text for cell in candidates
    )


def _find_gap(index: int, landmarks: dict[int, int], length: int) -> tuple[int, int]:
    """Return the positions of the landmarks before and after one of the lesson's cells."""
    start = max((position for other, position in landmarks.items() if other < index), default=-1)
    end = min((position for other, position in landmarks.items() if other > index), default=length)
    return start, end


def _find_place_of_missing(
    originals: Sequence[Original], index: int, landmarks: dict[int, int], length: int
) -> int:
    """Return the position before which a missing cell belongs. Added cells take the place of the nearest answer."""
    start, end = _find_gap(index, landmarks, length)
    previous = max((other for other in landmarks if other < index), default=0)
    follows_answer = any(item.role == ANSWER or item.is_test for item in originals[previous:index])
    return max(end, start + 1) if follows_answer else start + 1


def _assign_exercises(ordered: Sequence[PlacedCell], last_role: str) -> None:
    exercise = ""
    for item in reversed(ordered):
        ends = (original.exercise for original in item.originals if original.role == last_role)
        item.exercise = exercise = next(ends, exercise)


def _assign_roles(ordered: Sequence[PlacedCell]) -> None:
    lines_by_exercise: dict[str, frozenset[str]] = {}
    for original in (original for item in ordered for original in item.originals):
        known = lines_by_exercise.get(original.exercise, frozenset())
        lines_by_exercise[original.exercise] = known | code_lines(original.source)
    for item in ordered:
        roles = [role for role in (ANSWER, GIVEN, REAL_AWS, PREDICTION, CHECK) if item.stands_for(role)]
        item.role = roles[0] if roles else OWN
        known = lines_by_exercise.get(item.exercise, frozenset()) if item.originals else frozenset()
        known = known.union(*(code_lines(original.source) for original in item.originals))
        own_lines = code_lines(item.source) - known
        item.has_own_code = not _is_prose(item) and not all(map(_only_records, own_lines))
    previous_check = ""
    for above, added, below in _split_at_lesson_cells(ordered):
        for original in above.originals if above else ():
            if original.exercise and original.role in (HEADING, ANSWER, CHECK):
                previous_check = original.exercise if original.role == CHECK else ""
        is_next_to_answer = below is not None and (
            below.stands_for(ANSWER)
            or below.stands_for(CHECK)
            or any(original.is_test for original in below.originals)
        )
        for item in added:
            item.previous_check = previous_check
            is_copy = bool(item.cell is not None and notebooks.cell_mark(item.cell) and item.exercise)
            if above is not None and above.stands_for(CHECK) and not is_next_to_answer:
                item.is_below_check = True
                item.exercise = above.originals[-1].exercise
            elif (is_next_to_answer or is_copy) and (item.has_own_code or not code_lines(item.source)):
                item.role = ANSWER
        if above is not None and below is not None and not added:
            _find_swallowed_answer(above, below)
            _find_swallowed_answer(below, above)


def _only_records(line: str) -> bool:
    """Return whether a normalized line only calls `lab.hint` or the like, or chooses a prediction's letter."""
    return bool(ONLY_LAB_CALLS.fullmatch(line)) or line.startswith('choice="')


def _find_swallowed_answer(item: PlacedCell, neighbor: PlacedCell) -> None:
    """After a merge with the cell above or below, that cell is the answer."""
    if neighbor.cell is None and neighbor.stands_for(ANSWER) and item.has_own_code:
        item.role = ANSWER


def _split_at_lesson_cells(
    ordered: Sequence[PlacedCell],
) -> Iterator[tuple[PlacedCell | None, list[PlacedCell], PlacedCell | None]]:
    """Yield each run of added cells, which may be empty, between the lesson's cells above and below it."""
    above = None
    added: list[PlacedCell] = []
    for item in ordered:
        if item.originals:
            yield above, added, item
            above = item
            added = []
        else:
            added.append(item)
    yield above, added, None
