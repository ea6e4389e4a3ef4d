"""Starts a course, or a lesson in one, from the files in `templates/`. It never overwrites a file."""

import json
import re
import subprocess
from collections.abc import Mapping
from importlib.metadata import distribution
from pathlib import Path
from string import Template

from aurora_lab.course.kernel.kernel_connection import print_to_stderr
from aurora_lab.course.places import (
    COURSE_FILE,
    CourseError,
    CoursePaths,
    find_builtin_course,
)

TEMPLATES = Path(__file__).parent / "templates"
OWN_NUMBERS = (*range(90, 99), *range(50, 90))
"""Far from those of our lessons, so that a new one of ours doesn't clash."""


def write_course(folder: Path) -> None:
    """Write a course with one lesson. Raise CourseError or OSError."""
    workflow = find_builtin_course().root / "docker/grading/grade.yml"
    files = {
        COURSE_FILE: _render(COURSE_FILE, title=_format_title(folder.name)),
        "pyproject.toml": _render("pyproject.toml", repository=find_repository()),
        ".github/workflows/grade.yml": workflow.read_text(encoding="utf-8"),
    }
    _write_new(folder, files | _render_lesson("90", "first_lesson"))


def write_lesson(paths: CoursePaths, name: str) -> None:
    """Add a lesson with the first free number. Raise CourseError or OSError."""
    if not re.fullmatch(r"[\w-]+", name):
        raise CourseError(
            f"{name!r} can't be a lesson's file name. Use letters, digits and _, as in `our_backups`."
        )
    for number in map(str, OWN_NUMBERS):
        if number not in paths.lesson_numbers() and not paths.check_files(number):
            return _write_new(paths.root, _render_lesson(number, name))
    raise CourseError("The numbers 50 to 98 are all taken. Put further lessons into another course.")


def find_repository() -> str:
    """Return the git URL that this installation or clone came from, as uv takes it. Raise CourseError."""
    origin = json.loads(distribution("aurora-lab").read_text("direct_url.json") or "{}")
    clone = find_builtin_course().root
    if "vcs_info" in origin:
        url = origin["url"]
    elif (clone / ".git").exists():
        command = ["git", "config", "--default", str(clone), "remote.origin.url"]
        url = subprocess.check_output(command, cwd=clone, text=True).strip()
    else:
        raise CourseError("A course installs the lab from its git repository. Run this in a clone of that.")
    if url.startswith("/"):
        return Path(url).as_uri()
    # A token must not get into the course's repository. And uv doesn't take git's short form for SSH.
    return re.sub(r"^(\w+@[\w.-]+):", r"ssh://\1/", re.sub(r"^(https?://)[^/]*@", r"\1", url))


def _render_lesson(number: str, slug: str) -> dict[str, str]:
    return {
        f"solutions/{number}_{slug}.py": _render("lesson", number=number, title=_format_title(slug)),
        f"checks/lesson_{number}.py": _render("checks", number=number),
    }


def _format_title(name: str) -> str:
    """Return a string literal for TOML and YAML."""
    words = re.sub("[_-]", " ", name)
    return json.dumps(words[:1].upper() + words[1:], ensure_ascii=False)


def _render(template: str, **values: str) -> str:
    return Template((TEMPLATES / f"{template}.tmpl").read_text(encoding="utf-8")).substitute(values)


def _write_new(folder: Path, files: Mapping[str, str]) -> None:
    if existing := [name for name in files if (folder / name).exists(follow_symlinks=False)]:
        raise CourseError(f"Nothing was written, because {folder} already has {', '.join(existing)}.")
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
        print_to_stderr(f"Wrote {folder / name}")
