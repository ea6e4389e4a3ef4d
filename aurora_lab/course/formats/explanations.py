"""Stores an exercise's explanation, or a prediction's result, as a fold, which every editor and GitHub can show.

`jupyter/static/explanations.js` opens it when the exercise has passed, or the experiment has run.
"""

import re

METADATA_KEY = "aurora_lab_explains"
"""The cell's metadata names the exercise under this key."""
RESULT_SUMMARY = "Read this once you have predicted."
_FOLD = re.compile(r"<details[^>]*><summary>.*?</summary>\n\n(.*)\n\n</details>", re.DOTALL)


def fold(text: str, exercise: str, *, is_open: bool) -> str:
    """Without an `exercise`, the text is a prediction's result."""
    summary = f"Explanation of {exercise}. Try the exercise first." if exercise else RESULT_SUMMARY
    return f"<details{' open' if is_open else ''}><summary>{summary}</summary>\n\n{text}\n\n</details>"


def unfold(source: str) -> str:
    """Return the text of a fold, or any other Markdown as it is."""
    match = _FOLD.fullmatch(source)
    return match[1] if match else source
