"""Writes a copy of the course for a graded class, without solutions, notes or test answers.

A check needs the explanations of known mistakes, but not the wrong answers themselves, which would reveal the right
ones. Those are removed from its code, along with the functions and constants that only they use.
"""

import ast
import re
import shutil
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import accumulate
from pathlib import Path

from aurora_lab.common.wording import escape_markdown
from aurora_lab.course.formats.own_words import WORD_TABLE_FILE, lessons_with_variants, write_lesson_variant
from aurora_lab.course.left_out_lessons import mark_left_out
from aurora_lab.course.places import CourseError, CoursePaths, find_builtin_course
from aurora_lab.course.workspace import read_builtin_files
from aurora_lab.emulator.controlplane.release import EXCLUDED_FOLDERS, PACKAGE_DIR
from aurora_lab.grader.submissions.roster import Roster
from aurora_lab.grader.submissions.variants import ClassVariants

INCLUDED_PATHS = (
    "lessons",
    "checks",
    "docker",
    "docker/workshop/Dockerfile",
    "docs",
    "docs/learners/glossary.md",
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
HUB_PATHS = (
    "solutions",
    "docker/workshop/compose.yml",
    "docker/workshop/docker_config.py",
    "docker/workshop/jupyterhub_config.py",
    "docker/workshop/values.yaml",
)
COURSE_PATHS = {"lessons", "checks", "solutions", "docs/learners/glossary.md"}
"""Of all these, the paths that another course adds to ours."""
COMPOSE_SETTINGS = "COMPOSE_FILE=docker/compose.yml\n"
"""The `.env` that `docker compose up` needs. It isn't copied, because an instructor's may hold secrets."""
INSTRUCTOR_FILES = (
    "__pycache__",
    ".*_cache",
    ".ipynb_checkpoints",
    "tests",
    "grading",
    "workshop",
    "solutions",
    "conftest.py",
)
"""Tests contain the answers, the grading tools are for instructors, and a hub's configuration has secrets."""
INSTRUCTOR_COMMAND_PATTERN = re.compile(r"^ {4}.*(?:\bpytest\b|\bsolutions/).*\n", re.MULTILINE)
"""Matches the README's commands that need the tests or the solutions."""
LESSON_FILES = ("{}_*.ipynb", "{}_*.py", "{}.*", "lesson_{}")
"""A lesson's notebooks, its source, its editions and slides, and its checks."""
BUILTIN_LESSONS_SETTING = re.compile(r"""(?m)^[ \t]*["']?builtin_lessons["']?\s*=\s*\[(?:[^]#]|#.*)*+\]""")
UNTITLED_COURSE = 'title = "Learn Amazon Aurora, hands on"\n'
README = """\
# {}

On Linux, macOS or WSL2, install [uv](https://docs.astral.sh/uv/), and run this in this folder:

    uv run aurora-lab

It opens the lessons in your browser. See [Getting started](docs/learners/getting-started.md).
"""
INSTRUCTOR_ARGUMENTS: Mapping[str, Mapping[str, int]] = {
    "Wrong": {"source": 0, "undo": 2},
    "Prediction": {"tempting": 3, "ask": 4},
}
"""For each callable, the arguments that learners must not see, as name to position."""


def write_handout(paths: CoursePaths, target: Path, *, for_hub: bool = False) -> None:
    """Write the learners' copy of the course to a new folder. Raise CourseError or OSError.

    It is a project like ours, whose built-in course is this one. `for_hub` adds the solutions and the hub's files.
    """
    _require_empty(target)
    builtin = find_builtin_course()
    if not (builtin.root / "pyproject.toml").exists():
        raise CourseError(
            "This needs a checkout of the project's repository, or the package aurora-lab-solutions."
        )
    left_out = (
        set(builtin.lesson_numbers()).difference(paths.course.builtin_lessons) if paths != builtin else ()
    )
    ignored = [
        *INSTRUCTOR_FILES,
        *(pattern.format(number) for number in left_out for pattern in LESSON_FILES),
    ]
    shutil.copytree(PACKAGE_DIR, target / PACKAGE_DIR.name, ignore=shutil.ignore_patterns(*EXCLUDED_FOLDERS))
    names = (*INCLUDED_PATHS, *(HUB_PATHS if for_hub else ()))
    _copy(builtin.root, target, names, ignored)
    (target / ".env").write_text(COMPOSE_SETTINGS, encoding="utf-8")
    _rewrite(target.glob("README.md"), partial(INSTRUCTOR_COMMAND_PATTERN.sub, ""))
    copy = CoursePaths(target)
    if paths != builtin:
        _adapt_builtin_files(paths, copy)
        _copy(paths.root, target, COURSE_PATHS.intersection(names), INSTRUCTOR_FILES)
    for files in (copy.shared_check_files(), *(copy.check_files(f"{number:02}") for number in range(100))):
        texts = _strip_answers(tuple(path.read_text(encoding="utf-8-sig") for path in files))
        for path, text in zip(files, texts, strict=True):
            path.write_text(text, encoding="utf-8")


def _copy(root: Path, target: Path, names: Iterable[str], ignored: Iterable[str]) -> None:
    for name in names:
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        if (source := root / name).is_dir():
            shutil.copytree(
                source, target / name, ignore=shutil.ignore_patterns(*ignored), dirs_exist_ok=True
            )
        elif source.exists():
            shutil.copy(source, target / name)


def _rewrite(files: Iterable[Path], change: Callable[[str], str]) -> None:
    for file in files:
        file.write_text(change(file.read_text(encoding="utf-8-sig")), encoding="utf-8")


def _adapt_builtin_files(paths: CoursePaths, copy: CoursePaths) -> None:
    """Make the copy of our files fit another course, whose own files come next."""
    for name, content in read_builtin_files(paths).items():
        (copy.lessons / name).write_bytes(content)
    _rewrite(copy.root.glob("docs/**/*.md"), partial(mark_left_out, paths=paths))
    (copy.root / "README.md").write_text(README.format(escape_markdown(paths.course.title)), encoding="utf-8")
    # The course may have files of these names, too. Those in a lesson's folder are one level further down.
    for pattern, start in (("*.py", r"from \."), ("*/*.py", r"from \.\.")):
        _rewrite(copy.checks.glob(pattern), partial(re.sub, rf"(?m)^{start}(?=\w)", r"\g<0>builtin_"))
    for file in copy.shared_check_files():
        file.rename(file.with_name(f"builtin_{file.name}"))
    text = (
        paths.course_file.read_text(encoding="utf-8-sig") if paths.course_file.exists() else UNTITLED_COURSE
    )
    copy.course_file.write_text(BUILTIN_LESSONS_SETTING.sub("", text), encoding="utf-8")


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
        for lesson in set(lessons_with_variants(paths.checks)).intersection(paths.lesson_numbers()):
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
