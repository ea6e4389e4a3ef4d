"""Writes a copy of the course for a graded class, without solutions, notes or test answers.

A check needs the explanations of known mistakes, but not the wrong answers themselves, which would reveal the right
ones. Those are removed from its code, along with the functions and constants that only they use.
"""

import ast
import re
import shutil
from collections.abc import Container, Iterator, Mapping, Sequence
from functools import cache
from itertools import accumulate
from pathlib import Path

from aurora_lab.course.formats.own_words import WORD_TABLE_FILE, lessons_with_variants, write_lesson_variant
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.grader.submissions.roster import Roster
from aurora_lab.grader.submissions.variants import ClassVariants

INCLUDED_PATHS = (
    "aurora_lab",
    "lessons",
    "checks",
    "docker",
    "docker/workshop/Dockerfile",
    "docs",
    ".devcontainer",
    ".dockerignore",
    ".github/CONTRIBUTING.md",
    ".github/SECURITY.md",
    "pyproject.toml",
    "README.md",
    "CHANGELOG.md",
    "LICENSE",
)
"""The paths that learners get, if they exist. The README's links to anything else won't work in the copy."""
COMPOSE_SETTINGS = "COMPOSE_FILE=docker/compose.yml\n"
"""The `.env` that `docker compose up` needs. It isn't copied, because an instructor's may hold secrets."""
IGNORE_INSTRUCTOR_FILES = shutil.ignore_patterns(
    "__pycache__", ".*_cache", "tests", "grading", "workshop", "conftest.py"
)
"""Tests contain the answers, the grading tools are for instructors, and a hub's configuration has secrets."""
INSTRUCTOR_COMMAND_PATTERN = re.compile(r"^ {4}.*(?:\bpytest\b|\bsolutions/).*\n", re.MULTILINE)
"""Matches the README's commands that need the tests or the solutions."""
PACKAGE = "aurora_lab"
INSTRUCTOR_ARGUMENTS: Mapping[str, Mapping[str, int]] = {
    "Wrong": {"source": 0, "undo": 2},
    "Prediction": {"tempting": 3, "ask": 4},
}
"""For each callable, the arguments that learners must not see, as name to position."""


def write_handout(paths: CoursePaths, target: Path) -> None:
    """Write the learners' copy of the course to a new folder. Raise CourseError or OSError."""
    _require_empty(target)
    if not (paths.root / "pyproject.toml").exists():
        raise CourseError("This needs a checkout of the project's repository, not the installed package.")
    target.mkdir(parents=True, exist_ok=True)
    for name in INCLUDED_PATHS:
        source = paths.root / name
        if source.is_dir():
            # Copy the whole package. The ignored folder names only apply to the course's files.
            ignore = IGNORE_INSTRUCTOR_FILES if name != PACKAGE else shutil.ignore_patterns("__pycache__")
            shutil.copytree(source, target / name, ignore=ignore)
        elif source.exists():
            (target / name).parent.mkdir(exist_ok=True)
            shutil.copy(source, target / name)
    (target / ".env").write_text(COMPOSE_SETTINGS, encoding="utf-8")
    if (readme := target / "README.md").exists():
        readme.write_text(
            INSTRUCTOR_COMMAND_PATTERN.sub("", readme.read_text(encoding="utf-8")), encoding="utf-8"
        )
    copy = CoursePaths(target)
    for files in (copy.shared_check_files(), *map(copy.check_files, paths.lesson_numbers())):
        texts = _strip_answers(tuple(path.read_text(encoding="utf-8") for path in files))
        for path, text in zip(files, texts, strict=True):
            path.write_text(text, encoding="utf-8")


def write_personal_handouts(paths: CoursePaths, target: Path, roster: Roster, seed: str) -> list[Path]:
    """Write a personalized course for each learner, and return the folders. Raise CourseError or OSError."""
    _require_empty(target)
    names: dict[str, int] = {}
    for number in roster.person_rows():
        name = re.sub(r"[^\w .-]", "_", roster.display_name(number)).strip(" .") or str(number)
        names[name if name not in names else f"{name} {number}"] = number
    personalization = ClassVariants(paths, roster, seed)
    for name, number in names.items():
        learner_paths = CoursePaths(target / name)
        write_handout(paths, learner_paths.root)
        for lesson in lessons_with_variants(paths.checks):
            write_lesson_variant(
                learner_paths,
                lesson,
                personalization.keys_by_row[number],
                learner_paths,
                roster.display_name(number),
            )
        (learner_paths.checks / WORD_TABLE_FILE).unlink()
    return [target / name for name in names]


def _require_empty(target: Path) -> None:
    if target.exists() and any(target.iterdir()):
        raise CourseError(f"{target} is not empty. Choose a new folder.")


@cache
def _strip_answers(texts: Sequence[str]) -> Sequence[str]:
    """Return a lesson's check files with "" in place of answers, notes and the definitions that only they use."""
    modules = [ast.parse(text) for text in texts]
    used_names = _used_names(modules, ())
    replacements = new_replacements = {
        node: '""' for module in modules for node in _find_instructor_arguments(module)
    }
    while new_replacements:
        unused_names = [
            before - after
            for before, after in zip(used_names, _used_names(modules, replacements), strict=True)
        ]
        new_replacements = {
            node: f'{" = ".join(names)} = ""'
            for module, unused in zip(modules, unused_names, strict=True)
            for node in module.body
            if node not in replacements and (names := _defined_names(node)) and unused.issuperset(names)
        }
        replacements = {**replacements, **new_replacements}
    return [_replace_nodes(text, module, replacements) for text, module in zip(texts, modules, strict=True)]


def _find_instructor_arguments(module: ast.Module) -> Iterator[ast.AST]:
    for call in ast.walk(module):
        if isinstance(call, ast.Call):
            positions = INSTRUCTOR_ARGUMENTS.get(getattr(call.func, "attr", getattr(call.func, "id", "")), {})
            yield from (arg for position, arg in enumerate(call.args) if position in positions.values())
            yield from (keyword.value for keyword in call.keywords if keyword.arg in positions)


def _used_names(modules: Sequence[ast.Module], removed: Container[ast.AST]) -> Sequence[set[str]]:
    """Return, for each module, the names it reads outside `removed` and the public names that any module reads."""

    def names(node: ast.AST) -> Iterator[str]:
        if node not in removed:
            if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load):
                yield node.id
            for child in ast.iter_child_nodes(node):
                yield from names(child)

    per_module = [set(names(module)) for module in modules]
    public = {name for module_names in per_module for name in module_names if not name.startswith("_")}
    return [module_names | public for module_names in per_module]


def _defined_names(statement: ast.stmt) -> Sequence[str]:
    """Return the names that a function definition or an assignment binds."""
    if isinstance(statement, ast.FunctionDef):
        return [statement.name]
    targets = statement.targets if isinstance(statement, ast.Assign) else []
    return [node.id for target in targets for node in ast.walk(target) if isinstance(node, ast.Name)]


def _replace_nodes(text: str, module: ast.Module, replacements: Mapping[ast.AST, str]) -> str:
    """Return `text` with the source of each node in `replacements` replaced."""
    code = text.encode()
    line_offsets = [0, *accumulate(map(len, code.splitlines(keepends=True)))]
    nodes = [
        node for node in ast.walk(module) if node in replacements and isinstance(node, ast.expr | ast.stmt)
    ]
    for node in sorted(nodes, key=lambda node: (node.lineno, node.col_offset), reverse=True):
        begin = line_offsets[node.lineno - 1] + node.col_offset
        end = line_offsets[(node.end_lineno or 0) - 1] + (node.end_col_offset or 0)
        code = code[:begin] + replacements[node].encode() + code[end:]
    return code.decode()
