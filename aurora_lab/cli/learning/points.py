"""`aurora-lab points`: previews a notebook's grade."""

from pathlib import Path

import click

from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import home_option, workspace_option
from aurora_lab.course.places import CoursePaths, find_places, read_catalog
from aurora_lab.course.workspace import find_lesson, resolve_workspace
from aurora_lab.grader.forked import GRADER_MODULES, run_private_fork_server, temporary_folder
lazy from aurora_lab.cli.learning.points_cards import print_points
lazy from aurora_lab.course.lesson_notebooks import find_notebooks


@click.command("points")
@click.argument("notebook", required=False)
@click.option("--html", is_flag=True, help="Print the cards as HTML, as the button in JupyterLab shows them.")
@workspace_option
@home_option
def points_command(*, notebook: str | None, html: bool, workspace: Path | None) -> None:
    """Would this get the points? Run your saved notebook in a new region, as a grader would.

    NOTEBOOK is a file or a lesson number (default: the lesson that you saved last). Your own region and your progress
    are not changed.
    """
    paths = find_places()
    path = _find_notebook(notebook, resolve_workspace(workspace), paths)
    # The fork server takes longest to get ready, so it loads while this process imports and prepares the rest.
    with temporary_folder("class") as folder, run_private_fork_server(folder, *GRADER_MODULES) as fork_server:
        print_points(path, paths, fork_server, html=html)


def _find_notebook(name: str | None, folder: Path, paths: CoursePaths) -> Path:
    """Return the named file, or the learner's latest notebook of a lesson. Raise CommandError if there is none."""
    if name is not None:
        if named_file := next((path for path in (Path(name), folder / name) if path.is_file()), None):
            return named_file
        if Path(name).suffix in (".ipynb", ".py") or Path(name).is_dir():
            raise CommandError(f"There is no notebook {name}. Specify a file or a lesson number.")
    lessons = read_catalog(paths.lessons) if name is None else [find_lesson(name)]
    # `watch --text` keeps the answers in a .py file next to the notebook.
    notebooks = find_notebooks(folder, lessons).values()
    files = [path.with_suffix(suffix) for path in notebooks for suffix in (".ipynb", ".py")]
    if not (existing := [path for path in files if path.is_file()]):
        raise CommandError(
            f"There is no notebook of {'a' if name is None else 'this'} lesson in {folder}. "
            "Specify the file, or select your folder with --workspace."
        )
    return max(existing, key=lambda path: path.stat().st_mtime_ns)
