"""Tests where the console's calls go in a cell."""

import pytest

from aurora_lab.course.formats.answer_insertion import BLOCK, PLACEHOLDER, InsertionError, insert_calls
from aurora_lab.course.formats.lesson_source import SOLUTION_BEGIN, SOLUTION_END, strip_solution

CALLS = {"cli": "aws rds first\n", "boto3": "rds.first()\n"}
OTHER_CALLS = {"cli": "aws rds second", "boto3": "rds.second()"}
ANSWER = "# Your answer goes here."


def block(code: str, title: str = "First") -> str:
    return f"# From the console: {title}\n{code}\n# End of the console's calls"


PYTHON, BASH = block("rds.first()"), block("aws rds first")


@pytest.mark.parametrize(
    ("source", "preferred", "expected"),
    [
        (ANSWER, "boto3", PYTHON),
        ("", "boto3", PYTHON),
        (ANSWER, "cli", f"%%bash\n{BASH}"),
        (f"%%bash\n{ANSWER}", "boto3", f"%%bash\n{BASH}"),
        (f"x = 1\n{ANSWER}\nlab.map()", "cli", f"x = 1\n{PYTHON}\nlab.map()"),
        ("# my note", "cli", f"# my note\n{PYTHON}"),
        ("%%bash\necho mine\n", "cli", f"%%bash\necho mine\n{BASH}"),
        (f"def f():\n    {ANSWER}\n    pass", "boto3", f"def f():\n    {ANSWER}\n    pass\n{PYTHON}"),
    ],
)
def test_calls_take_cell_language_and_replace_only_placeholder(
    source: str, preferred: str, expected: str
) -> None:
    assert insert_calls(source, "First", CALLS, preferred).source == expected


def test_second_action_follows_first_and_same_calls_are_not_repeated() -> None:
    first = insert_calls(f"{ANSWER}\nlab.map()", "First", CALLS, "boto3").source
    both = insert_calls(first, "Second", OTHER_CALLS, "cli").source
    assert both == f"{PYTHON}\n\n{block('rds.second()', 'Second')}\nlab.map()"
    assert insert_calls(both, "First", CALLS, "boto3").source == both


@pytest.mark.parametrize("magic", ["%%real_aws", "%%drill"])
def test_other_cell_magic_is_refused(magic: str) -> None:
    with pytest.raises(InsertionError, match=f"is a {magic} cell"):
        insert_calls(f"{magic} toll\n{ANSWER}", "First", CALLS, "boto3")


def test_title_with_line_breaks_stays_in_its_comment() -> None:
    source = insert_calls("", "Tag\r\nimport os\u2028x", CALLS, "boto3").source
    assert source == block("rds.first()", "Tag import os x")


def test_block_without_end_comment_does_not_swallow_next_block() -> None:
    source = f"# From the console: Edited\nmine()\n{PYTHON}"
    assert [match["code"] for match in BLOCK.finditer(source)] == ["rds.first()\n"]


def test_placeholder_is_the_one_that_lessons_are_built_with() -> None:
    assert PLACEHOLDER.fullmatch(strip_solution(f"{SOLUTION_BEGIN}\nrds.first()\n{SOLUTION_END}"))


def test_third_calls_follow_the_second_and_keep_the_learners_code() -> None:
    earlier = f"{PYTHON}\n\n{block('rds.second()')}"
    inserted = insert_calls(f"{earlier}\nlab.map()", "First", {"boto3": "rds.third()"}, "boto3")
    assert inserted.source == f"{earlier}\n\n{block('rds.third()')}\nlab.map()"
