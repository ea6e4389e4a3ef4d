"""Tests that `build` refuses only what would keep a lesson from working, and says where it is."""

from pathlib import Path

import pytest
from markdown_it import MarkdownIt

from aurora_lab.authoring.build import build_notebook, read_lesson
from aurora_lab.authoring.notes import format_instructor_notes
from aurora_lab.course.formats.lesson_source import SourceError
from support.course.small_course import CHECKS, SOURCE, write_small_course

REAL_AWS = '\n# %% tags=["real-aws"]\n'
PREDICTION = '\n# %% predict="90.1"\n### BEGIN SOLUTION\nchoice = "a"\n### END SOLUTION\n'


def list_problems(folder: Path, source: str = SOURCE, checks: str = CHECKS) -> list[str]:
    with pytest.raises(SourceError) as error:
        read_lesson(write_small_course(folder, source, checks), "90")
    return str(error.value).replace(f"{folder}/", "").splitlines()


@pytest.mark.parametrize("source", [SOURCE, "\ufeff" + SOURCE.replace("\n", "\r\n")], ids=["LF", "BOM, CRLF"])
def test_one_exercise_without_hints_or_wrong_answers_is_enough(tmp_path: Path, source: str) -> None:
    lesson = read_lesson(write_small_course(tmp_path, source), "90")
    cells = build_notebook(*lesson, solved=False).cells
    assert cells[0].source == "# 90 · Cups\n\nAbout 3 minutes."
    assert [cell.source for cell in cells[2:]] == ["# Your answer goes here.", 'lab.check("90.1")']


def test_all_problems_are_reported_at_once_with_file_and_line(tmp_path: Path) -> None:
    source = SOURCE.replace("minutes: 3", "minutes: few").replace("### END SOLUTION", "#")
    problems = list_problems(tmp_path, source.replace('"90.1")', '"90.2")') + PREDICTION)
    assert [problem.partition(": ")[0] for problem in problems] == [
        *(f"solutions/90_cups.py:{line}" for line in (1, 14, 19)),
        "checks/lesson_90.py:4",
    ]


def test_checks_that_cannot_be_loaded_do_not_hide_the_problems_of_the_source(tmp_path: Path) -> None:
    assert list_problems(
        tmp_path, SOURCE.replace("lab.check", "print"), CHECKS.replace('"90.1"', "90.1")
    ) == [
        'solutions/90_cups.py:19: this cell must call lab.check("90.1").',
        "checks/lesson_90.py cannot be loaded: line 4: ValueError: "
        "An exercise's id is a string such as \"90.1\", and 90.1 isn't.",
    ]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ('lesson: "90"', 'lesson: "91"', ':1: `lesson` is "91", but must be the two digits'),
        ("minutes: 3", "minutes: 3\n#     objective: [count]", "'objective' is none of these"),
        ("minutes: 3", "minutes: 3\n#     objectives: count", "each needs a dash"),
        ("minutes: 3", "minutes: 3\n#     objectives:\n#       - cups: count them", "a colon needs quotes"),
        ("title: Cups", "title: Cups: more", "90_cups.py cannot be read"),
        (' check="90.1"', "", ':4: 90.1 needs one cell `# %% check="90.1"` in 90_cups.py, but has 0.'),
        (' exercise="90.1"', "", ':4: 90.1 needs one cell `# %% exercise="90.1"` in 90_cups.py, but has 0.'),
    ],
)
def test_mistake_in_the_source_is_named(tmp_path: Path, old: str, new: str, message: str) -> None:
    assert message in "\n".join(list_problems(tmp_path, SOURCE.replace(old, new)))


@pytest.mark.parametrize(
    ("cell", "message"),
    [
        ('\n# %% check="90.2"\nlab.check("90.2")', 'the checks have no @exercise("90.2", ...)'),
        ('\n# %% [markdown] picture="a.svg"\n# ![](attachment:a.svg)', "the picture must be a PNG file in"),
        ('\n# %% [markdown] picture="b.png"\n# ![](attachment:b.png)', "the picture must be a PNG file in"),
        ('\n# %% [markdown] picture="a.png"\n# No picture.', "does not show its picture. Add"),
        (f"{REAL_AWS}make()", "must begin with %%real_aws, or it would always run"),
        (f"{REAL_AWS}# %%real_aws\nmake()", "must declare its resources"),
        (f"{REAL_AWS}# %%real_aws 03 | 1 Aurora db.t4g.medium\nmake()", "(%%real_aws 90 | 1 Aurora"),
    ],
)
def test_cell_that_would_not_work_is_reported_at_its_marker(tmp_path: Path, cell: str, message: str) -> None:
    (pictures := tmp_path / "solutions" / "pictures").mkdir(parents=True)
    for name in ("a.svg", "a.png"):
        (pictures / name).touch()
    problem = list_problems(tmp_path, SOURCE + cell)[0]
    assert problem.startswith("solutions/90_cups.py:22: ")
    assert message in problem


@pytest.mark.parametrize(
    ("argument", "cell", "message"),
    [
        ("points=1", PREDICTION, "has a prediction cell, so it needs prediction=Prediction(...)."),
        ('prediction=Prediction("ab", "a", "")', "", 'needs one cell `# %% predict="90.1"`'),
        ('prediction=Prediction("ab", "c", "")', PREDICTION, "has a prediction whose right letter is not"),
        ('prediction=Prediction("ab", "", "")', PREDICTION, "has a prediction whose right letter is not"),
        ('hints="Count."', "", "needs lists for its hints and variables"),
        ('wrong=[Wrong("", "")]', "", "needs its wrong answers as"),
        ('wrong={"few": "cups = 1"}', "", "needs its wrong answers as"),
    ],
)
def test_exercise_that_would_not_work_is_reported_at_its_definition(
    tmp_path: Path, argument: str, cell: str, message: str
) -> None:
    (problem,) = list_problems(tmp_path, SOURCE + cell, CHECKS.replace('"Count",', f'"Count", {argument},'))
    assert problem.startswith(f"checks/lesson_90.py:4: 90.1 {message}")


def test_exercise_that_is_defined_twice_is_named(tmp_path: Path) -> None:
    problems = list_problems(tmp_path, checks=CHECKS + CHECKS.replace("check_cups", "check_more"))
    assert problems == ["checks/lesson_90.py:4: exercise 90.1 is defined twice."]


def test_title_stays_text(tmp_path: Path) -> None:
    lesson = read_lesson(write_small_course(tmp_path, SOURCE.replace("Cups", "Cups <b>and</b> *mugs*")), "90")
    for text in (build_notebook(*lesson, solved=False).cells[0].source, format_instructor_notes(*lesson)):
        assert "Cups &lt;b&gt;and&lt;/b&gt; *mugs*" in MarkdownIt().render(text)
