"""The links that need the project's address, which is configured only as `Repository` in pyproject.toml."""

import tomllib
from pathlib import Path

GITHUB_URL = "https://github.com/"


def read_repository_url(root: Path) -> str:
    """Return the GitHub URL in the course's pyproject.toml, or an empty string."""
    try:
        project = tomllib.loads((root / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    except OSError, KeyError:
        return ""
    url = str(project.get("urls", {}).get("Repository", "")).rstrip("/").removesuffix(".git")
    return url if url.startswith(GITHUB_URL) else ""


def format_launch_links(repository: str) -> str:
    """Return a line of Markdown with the ways to try the course without installing it, or "" without an address."""
    if not repository:
        return ""
    slug = repository.removeprefix(GITHUB_URL)
    owner, _, name = slug.partition("/")
    return (
        f"Try it without installing: [Binder](https://mybinder.org/v2/gh/{slug}/main) · "
        f"[Codespaces](https://codespaces.new/{slug}) · "
        f"[read the lessons](https://{owner.lower()}.github.io/{name}/lessons/)"
    )
