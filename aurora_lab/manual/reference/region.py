"""The page of the API for checks: `region`, and what a check imports."""

from collections.abc import Iterator

from aurora_lab.course import exercises, region_view
from aurora_lab.manual.reference.markdown import format_docstring
from aurora_lab.manual.reference.members import render_definition, render_members

IMPORTS = {
    exercises: ("exercise", "Passed", "Mistake", "Pending", "Wrong", "Prediction", "need", "need_lines"),
    region_view: ("Login", "Connection", "SqlError", "RegionGoneError"),
}


def render() -> Iterator[str]:
    yield "# The API for checks"
    yield (
        "A check is a function of `region` and `evidence`. This page lists [`region`'s methods](#the-region-object) "
        "and what a check imports. [Writing checks](../contributing/writing-checks.md) explains "
        "the arguments of `@exercise`."
    )
    yield "## The region object"
    yield format_docstring(region_view.RegionView.__doc__)
    yield from render_members(region_view.RegionView, "region", 3)
    for module, names in IMPORTS.items():
        yield f"## From `{module.__name__}`"
        for name in names:
            yield from render_definition(getattr(module, name), 3)
