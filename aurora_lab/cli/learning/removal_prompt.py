"""Asks in the terminal before a lesson's clusters are removed."""

import click

from aurora_lab.cli import context
from aurora_lab.course.kernel.kernel_connection import print_to_stderr
lazy from aurora_lab.course.checkpoints import cluster_removal
lazy from aurora_lab.course.exercises import Lesson


def remove_lessons_clusters(lesson: Lesson, yes: bool) -> None:
    """Ask, and remove what a lesson has made. Raise CourseError and CommandError."""
    home = context.get_home()
    removal = cluster_removal.plan_lesson_removal(home, lesson)
    if names := ", ".join(removal.names()):
        for label, text in removal.describe():
            click.echo(f"{label} {text}", err=True)
        context.confirm(
            f"Remove {names} from the region?", f"This would remove {names} from the region.", yes
        )
    cluster_removal.remove_clusters(home, removal, print_to_stderr)
