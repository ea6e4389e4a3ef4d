"""Tests what slides and notes extract from a lesson's source."""

from pathlib import Path

from aurora_lab.authoring.outline import read_section, read_steps, strip_citations
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.lesson_source import read_source
from aurora_lab.course.places import find_places

SOURCE = """\
# ---
# jupyter:
#   aurora_lab: {lesson: "05", title: Tea, minutes: 30, objectives: [brew], when_late: Skip it.}
# ---

# %% [markdown] tags=["instructor"]
# | exercise | 05.1 | 05.2 (extra) |
# |---|---|---|
# | minutes | 7 | 4 |

# %% [markdown]
# ### 05.1 Brew
#
# Create `tea`.
#
# **Predict.** Is it
# hot?
#
# - **a** yes
# - **b** no

# %% predict="05.1"
### BEGIN SOLUTION
### END SOLUTION

# %% exercise="05.1"
def brew():
    ### BEGIN SOLUTION
    return "tea"
    ### END SOLUTION

# %% [markdown]
# ## Optional
#
# ### 05.2 Pour
#
# Pour it.

# %% exercise="05.2"
### BEGIN SOLUTION
### END SOLUTION

# %% [markdown]
# ## Summary
#
# - Tea is hot.
#
# ## Clean up
"""


def test_steps_have_task_minutes_prediction_and_solution_without_starter_code(tmp_path: Path) -> None:
    (tmp_path / "05_tea.py").write_text(SOURCE)
    source = read_source(tmp_path / "05_tea.py")
    first, second = read_steps(source, load_lesson(find_places().checks_path("05")))
    assert (first.task, first.minutes, first.is_optional) == ("Create `tea`.", 7, False)
    assert (first.options, first.solution) == ({"a": "yes", "b": "no"}, 'return "tea"')
    assert (second.task, second.minutes, second.is_optional) == ("Pour it.", 4, True)
    assert read_section(source, "Summary") == "- Tea is hot."


def test_citations_are_stripped_but_lists_in_code_stay() -> None:
    code = "`x = [0.5]`\n```\ny = [1.5]\n```"
    assert strip_citations(f"It boils [1.2]\n[3.11]. {code} [4.5]") == f"It boils. {code}"
    assert strip_citations('Stir.\n<span class="other-editors">Run `stir()`.</span> Wait.') == "Stir. Wait."
