"""Updates the generated parts of hand-written pages, which stand between `<!-- NAME -->` and `<!-- /NAME -->`."""

import re
from collections.abc import Iterator

from aurora_lab.authoring.agenda import MINUTES_BY_PATH, plan_agenda
from aurora_lab.authoring.publishing import format_launch_links, read_repository_url
from aurora_lab.course.learning_paths import LEARNING_PATHS
from aurora_lab.course.places import CoursePaths

PAGES = ("README.md", "docs/index.md", "docs/instructors/teaching.md")
BLOCK = re.compile(r"^<!-- ([\w-]+) -->\n.*?^<!-- /\1 -->", re.DOTALL | re.MULTILINE)


def update_generated_blocks(paths: CoursePaths, *, check: bool) -> Iterator[str]:
    """Rewrite the pages whose blocks are out of date. With `check`, yield a message for each instead."""

    def generate(block: re.Match[str]) -> str:
        name = block[1]
        if name in MINUTES_BY_PATH:
            text = plan_agenda(paths, LEARNING_PATHS[name]).to_markdown()
        else:
            text = format_launch_links(read_repository_url(paths.root))
        # Without blank lines, Markdown would take the text for a part of the comment.
        return (
            f"<!-- {name} -->\n\n{text}\n\n<!-- /{name} -->" if text else f"<!-- {name} -->\n<!-- /{name} -->"
        )

    for name in PAGES:
        path = paths.root / name
        if path.exists() and (new := BLOCK.sub(generate, old := path.read_text(encoding="utf-8"))) != old:
            if check:
                yield f"{name} is out of date. Run `aurora-lab build --keep-outputs`."
            else:
                path.write_text(new, encoding="utf-8")
