"""Tests the adaptation of GitHub's Markdown to Python-Markdown."""

import pytest

from aurora_lab.manual.site.markdown import to_python_markdown

pytestmark = pytest.mark.extended


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("- a\n  - b\n    c\n- d\n", "- a\n    - b\n        c\n- d\n"),
        (
            "1. a\n\n   ```\n   - b\n     c\n   ```\n\nd\n",
            "1. a\n\n    ```\n    - b\n      c\n    ```\n\nd\n",
        ),
        ("| `a \\| b` | c \\| d |\n", "| `a | b` | c \\| d |\n"),
    ],
    ids=["nested list", "code in a list", "pipes in a table"],
)
def test_differences_are_adapted(text: str, expected: str) -> None:
    assert to_python_markdown(text) == expected


@pytest.mark.parametrize(
    "text", ["```yaml\n- a:\n  - b\n```\n", "Code:\n\n    - a\n      b\n", "````\n```\n- a\n  b\n````\n"]
)
def test_code_blocks_are_unchanged(text: str) -> None:
    assert to_python_markdown(text) == text
