"""Asks in the terminal before a lesson's clusters are removed."""

from __future__ import annotations

import click

from aurora_lab.cli import context
from aurora_lab.course.places import CoursePaths


def remove_lessons_clusters(paths: CoursePaths, lesson: str, yes: bool) -> None:
    """Ask, and remove what a lesson has made. Raise CourseError and CommandError."""
    from aurora_lab.course.checkpoints import cluster_removal  # noqa: PLC0415 - slow to import
    from aurora_lab.course.exercises import load_lesson  # noqa: PLC0415

    home = context.get_home()
    removal = cluster_removal.plan_lesson_removal(home, load_lesson(paths.checks_path(lesson)))
    if names := ", ".join(removal.names()):
        for label, text in removal.describe():
            click.echo(f"{label} {text}", err=True)
        context.confirm(
            f"Remove {names} from the region?", f"This would remove {names} from the region.", yes
        )
    cluster_removal.remove_clusters(home, removal, lambda message: click.echo(message, err=True))
