"""Tests how the generated parts of hand-written pages are updated."""

import pytest

from aurora_lab.authoring.generated_blocks import update_generated_blocks
from aurora_lab.course.places import CoursePaths

EMPTY = "Café\n<!-- links -->\n<!-- /links -->\nAfter\n"
LINKS = (
    "Try it without installing: [Binder](https://mybinder.org/v2/gh/Ann/course/main) · "
    "[Codespaces](https://codespaces.new/Ann/course) · "
    "[read the lessons](https://ann.github.io/course/lessons/)"
)


@pytest.mark.parametrize("page", ["README.md", "docs/index.md", "docs/instructors/teaching.md"])
@pytest.mark.parametrize(
    ("project", "block"),
    [
        ('[project.urls]\nRepository = "https://github.com/Ann/course.git/"', f"\n{LINKS}\n\n"),
        ('[project.urls]\nRepository = "https://example.org/Ann/course"', ""),
        ("[project]", ""),
        ("[tool]", ""),
    ],
    ids=["on GitHub", "elsewhere", "no address", "no project"],
)
def test_check_only_reports_a_stale_block_and_an_update_keeps_the_text_around_it(
    tmp_path, page, project, block
):
    paths = CoursePaths(tmp_path)
    (tmp_path / "pyproject.toml").write_text(project)
    file = tmp_path / page
    file.parent.mkdir(parents=True, exist_ok=True)
    stale = EMPTY.replace("<!-- /", "old\nlinks\n<!-- /")
    file.write_text(stale, encoding="utf-8")
    message = f"{page} is out of date. Run `aurora-lab build --keep-outputs`."
    assert (list(update_generated_blocks(paths, check=True)), file.read_text(encoding="utf-8")) == (
        [message],
        stale,
    )
    assert list(update_generated_blocks(paths, check=False)) == []
    assert file.read_text(encoding="utf-8") == EMPTY.replace("<!-- /", f"{block}<!-- /")
    assert list(update_generated_blocks(paths, check=True)) == []
