"""Stores an exercise's explanation in a notebook as a fold, which every editor and GitHub can show.

`jupyter/static/explanations.js` opens it when the exercise has passed.
"""

from __future__ import annotations

import re

METADATA_KEY = "aurora_lab_explains"
"""The cell's metadata names the exercise under this key."""
_FOLD = re.compile(r"<details[^>]*><summary>.*?</summary>\n\n(.*)\n\n</details>", re.DOTALL)


def fold(text: str, exercise: str, *, is_open: bool) -> str:
    summary = f"<summary>Explanation of {exercise}. Try the exercise first.</summary>"
    return f"<details{' open' if is_open else ''}>{summary}\n\n{text}\n\n</details>"


def unfold(source: str) -> str:
    """Return the text of a fold, or any other Markdown as it is."""
    match = _FOLD.fullmatch(source)
    return match[1] if match else source
