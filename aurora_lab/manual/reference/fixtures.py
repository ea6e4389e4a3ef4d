"""The page of pytest fixtures, with the objects that they return."""

import inspect
from collections.abc import Iterator

from aurora_lab.manual.reference.markdown import format_docstring, format_names
from aurora_lab.manual.reference.members import render_members
from aurora_lab.testing import fixtures


def render() -> Iterator[str]:
    yield "# pytest fixtures"
    yield (
        "To install the fixtures and write a first test, see [pytest-aurora](../applications/pytest-aurora.md). "
        "Their command-line options are listed under [Commands](commands.md#options-for-the-fixtures). "
        "They add no markers."
    )
    yield "## Fixtures"
    for name in fixtures.FIXTURE_ENGINES:
        yield f"### `{name}`"
        yield format_docstring(inspect.unwrap(getattr(fixtures, name)).__doc__)
    yield "## `Aurora`"
    yield f"Both fixtures return this class. {format_docstring(fixtures.Aurora.__doc__)}"
    yield from render_members(fixtures.Aurora, "aurora", 3)
    yield "## `Measured`"
    yield format_docstring(fixtures.Measured.__doc__)
    yield from render_members(fixtures.Measured, "measured", 3)
    yield "## `AuroraError`"
    yield format_docstring(fixtures.AuroraError.__doc__)
    yield "## Placeholders"
    yield (
        "In pytest's arguments, a placeholder such as `{aurora.url}` or `{aurora_mysql.port}` is replaced before "
        f"tests are collected. These names can follow the dot: {format_names(fixtures.PLACEHOLDER_ATTRIBUTES)}."
    )
