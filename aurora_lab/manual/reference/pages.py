"""The list of generated pages."""

from pathlib import Path

from aurora_lab.manual.reference import commands, environment, fixtures, lab, region

COMMAND = "uv run python -m aurora_lab.manual.reference"
FOLDER = Path(__file__).resolve().parents[3] / "docs" / "reference"
PAGES = {
    "commands.md": commands.render,
    "lab.md": lab.render,
    "region.md": region.render,
    "fixtures.md": fixtures.render,
    "environment.md": environment.render,
}


def render_page(name: str) -> str:
    """Return a page's Markdown. Its blocks are separated by blank lines, and the first is the title."""
    title, *blocks = filter(None, PAGES[name]())
    notice = f"<!-- Generated. Don't edit this page: change its source, then run `{COMMAND}`. -->"
    return "\n\n".join([title, notice, *blocks]) + "\n"


def write_pages(folder: Path) -> list[str]:
    """Write the pages that are missing or stale, and return their names."""
    changed = []
    for name in PAGES:
        file = folder / name
        content = render_page(name).encode()
        if not file.is_file() or file.read_bytes() != content:
            file.write_bytes(content)
            changed.append(name)
    return changed
