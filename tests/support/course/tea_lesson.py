"""A lesson that is small enough for a test to spell out its notes and slides."""

from pathlib import Path

from aurora_lab.course.exercises import Exercise, Lesson, Prediction, Wrong
from aurora_lab.course.formats.lesson_source import FrontMatter, LessonSource, SourceCell

SLIDES = """\
> Skip
> 20.2.
## Start: Leaves
> 2 minutes.
> Show them.
They are green [1.2].
## After 20.1: Heat
It cools.
## After 20.3: Flour
> 1 minute. Mention it.
## End: Cups
> 3 minutes. Wrap up.
"""


def prose(text: str, role: str = "given") -> SourceCell:
    return SourceCell("markdown", text, role, "", "prose")


def _solved(role: str, exercise: str, solution: str, magic: str = "") -> SourceCell:
    return SourceCell(
        "code", f"{magic}### BEGIN SOLUTION\n{solution}\n### END SOLUTION", role, exercise, role
    )


def create_tea_lesson(folder: Path, slides: str = SLIDES) -> tuple[LessonSource, Lesson]:
    (folder / "slides").mkdir(exist_ok=True)
    (folder / "slides" / "20.md").write_text(slides, encoding="utf-8")
    cells = (
        prose("Be brief.\n\n| exercise | 20.1 | 20.2 |\n|---|---|---|\n| minutes | 7 | 4 |", "instructor"),
        prose("## Brew\n\nThe pot is on.\n\n**Predict.** Is it hot?\n\n- **a** yes [1.2]\n- **b** no"),
        _solved("prediction", "20.1", "guess = 'a'"),
        prose("### 20.1 Brew\n\nCreate `tea`."),
        _solved("answer", "20.1", "tea = 1"),
        prose("That was quick.\n\nPour it."),
        _solved("answer", "20.2", "pour", "%%bash\n"),
        prose("## Done\n\n## Optional: cake\n\n### 20.3 Bake\n\nBake it."),
        _solved("answer", "20.3", "bake()"),
        prose("Cake takes long.", "instructor"),
        prose("## Summary\n\n- Tea is hot."),
    )
    front_matter = FrontMatter("20", "Tea", 30, ("brew", "pour"), "Leave out the cake.")
    prediction = Prediction("ab", "a", "It boils.", "**b**. It looks cold.", "Why?")
    mistakes = {"cold": Wrong("", "It is cold."), "weak": Wrong("", "It is weak.")}
    exercises = {
        name: Exercise(name, title, 1, print, (), mistakes, prediction=prediction if name == "20.1" else None)
        for name, title in (("20.1", "Brew"), ("20.2", "Pour"), ("20.3", "Bake"))
    }
    return LessonSource(folder / "20_tea.py", front_matter, cells), Lesson("20", exercises)
