"""Implements `lab.set_up`, which takes the region and the notebook's kernel back to the start of an exercise.

A learner who skips an exercise and returns to it may find that later ones have changed or deleted its cluster.
"""

from functools import partial
from pathlib import Path

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.checkpoints.cluster_removal import plan_lesson_removal, remove_clusters
from aurora_lab.course.checkpoints.replay import Replay, Stop, plan_replay, to_python
from aurora_lab.course.checkpoints.replay_runner import ERRORS_NOTICE, run_replay
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.display.output import print_line
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import select_edition_of_file
from aurora_lab.course.kernel.definitions import Namespace
from aurora_lab.course.kernel.notebook_name import find_notebook_name
from aurora_lab.course.kernel.quiet_run import execute_quietly
from aurora_lab.course.kernel.request_author import attributed_to
from aurora_lab.course.places import CourseError, CoursePaths


def set_up_exercise(paths: CoursePaths, exercise: str, namespace: Namespace, delete_clusters: bool) -> Card:
    """Set the exercise up, or return a card that asks first if that would delete clusters. Raises CourseError."""
    lesson = load_lesson(paths.checks_path(exercise.partition(".")[0]))
    replay = plan_setup(paths, lesson, exercise, Path(find_notebook_name(namespace)))
    home = Home(default_home())
    removal = plan_lesson_removal(home, lesson)
    if removal.names() and not delete_clusters:
        rows = (
            *removal.describe(),
            ("", "Your answers and your progress stay."),
            ("To go ahead", f'`lab.set_up("{exercise}", delete_clusters=True)`'),
        )
        return Card(
            Status.INFO,
            f"To set up {exercise}, the lab has to delete what lesson {lesson.id} has made.",
            rows,
        )
    remove_clusters(home, removal, print_line)
    with attributed_to(lesson.id):
        if error := execute_quietly(to_python(lesson.setup_cell), namespace):
            raise CourseError(f"The setup of lesson {lesson.id} failed. {error}")
        errors = replay_in_namespace(replay, home, namespace)
    return Card(
        Status.PASS,
        f"Exercise {exercise} is set up.",
        (("", "Now do the exercise."),),
        collapsed_rows=tuple(("", line) for line in (ERRORS_NOTICE, *errors)) if errors else (),
    )


def plan_setup(paths: CoursePaths, lesson: Lesson, exercise: str, notebook_path: Path) -> Replay:
    """Return the cells that lead to the exercise's answer cell. Raises CourseError.

    An installed package has no solutions, so there the learner's own answers to the earlier exercises are used.
    """
    edition = select_edition_of_file(paths, lesson.id, notebook_path)
    notebook = None
    if lesson.id not in paths.lesson_numbers():
        try:
            notebook = notebooks.read(notebook_path, is_open=True)
        except notebooks.NotebookError as error:
            raise CourseError(
                f"Your saved notebook is needed to set up {exercise}, and wasn't found. Run "
                f"`aurora-lab checkpoint {lesson.id}` in a terminal, and then the lesson's cells from the top."
            ) from error
    return plan_replay(
        edition, lesson, exercise, Stop.ANSWER, only_needed=True, goes_on=True, learner_notebook=notebook
    )


def replay_in_namespace(replay: Replay, home: Home, namespace: Namespace) -> list[str]:
    """Run the cells, and return their errors. The learner's earlier results keep their values."""
    results = {name: namespace[name] for name in replay.hidden_variables if name in namespace}
    try:
        return run_replay(replay, home, Path.cwd(), partial(execute_quietly, namespace=namespace), print_line)
    finally:
        for name in replay.hidden_variables:
            namespace.pop(name, None)
        namespace.update(results)
