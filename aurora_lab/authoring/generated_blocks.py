"""Updates the generated parts of hand-written pages, which stand between `<!-- NAME -->` and `<!-- /NAME -->`."""

import re
from collections.abc import Iterator

from aurora_lab.authoring.agenda import find_workshop, plan_agenda
from aurora_lab.authoring.publishing import format_launch_links, read_repository_url
from aurora_lab.course.places import CoursePaths

PAGES = ("README.md", "docs/index.md", "docs/instructors/teaching.md")
BLOCK = re.compile(r"^<!-- ([\w-]+) -->\n.*?^<!-- /\1 -->", re.DOTALL | re.MULTILINE)


def update_generated_blocks(paths: CoursePaths, *, check: bool) -> Iterator[str]:
    """Rewrite the pages whose blocks are out of date. With `check`, yield a message for each instead."""

    def generate(block: re.Match[str]) -> str:
        name = block[1]
        if (path := paths.course.paths.get(name)) and (workshop := find_workshop(paths, (), path)):
            text = plan_agenda(paths, workshop).to_markdown()
        elif name == "links":
            text = format_launch_links(read_repository_url(paths.root))
        else:  # It isn't ours to fill.
            return block[0]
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
