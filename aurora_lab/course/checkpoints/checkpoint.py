"""Resets a region to the start of a lesson, or of one of its exercises.

It deletes all clusters and creates the lesson's initial resources. For an exercise, it then runs the solved lesson up
to that exercise.

The learner's progress, answers, predictions and hints are preserved. The solution's predictions aren't run, because
they would count as the learner's.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

import boto3  # type: ignore[import-untyped]
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import merge_answers
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.kernel.kernel_runner import KernelRunner
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.course.records.run_journal import clear_journals
from aurora_lab.course.scenarios.global_database import leave_global_database
from aurora_lab.course.scenarios.waiting import StillWaitingError

Reporter = Callable[[str], None]


def list_cluster_ids(rds: Any) -> list[str]:
    """Return the identifiers of the region's DB clusters. Raises CourseError."""
    try:
        return [item["DBClusterIdentifier"] for item in rds.describe_db_clusters()["DBClusters"]]
    except (BotoCoreError, ClientError) as error:
        raise CourseError(f"The region's clusters could not be listed ({error}).") from error


def create_clients() -> tuple[Any, Any]:
    """Return RDS and DSQL clients for the region that the process's environment points to."""
    return boto3.client("rds"), boto3.client("dsql")


def list_dsql_cluster_ids(dsql: Any) -> list[str]:
    """Return the identifiers of the region's DSQL clusters. Raises CourseError."""
    try:
        return [item["identifier"] for item in dsql.list_clusters()["clusters"]]
    except (BotoCoreError, ClientError) as error:
        raise CourseError(f"The region's DSQL clusters could not be listed ({error}).") from error


def delete_dsql_clusters(dsql: Any, report: Reporter) -> None:
    """Delete every DSQL cluster, and wait until they are gone. Raises CourseError."""
    for identifier in list_dsql_cluster_ids(dsql):
        report(f"Removing the DSQL cluster {identifier} ...")
        try:
            cluster = dsql.get_cluster(identifier=identifier)
            if cluster["status"] == "PENDING_SETUP":
                _delete_dsql_cluster(dsql, identifier)
            else:
                # Delete its peers too, because linked clusters form one database.
                for arn in cluster.get("multiRegionProperties", {}).get("clusters", [cluster["arn"]]):
                    region, name = arn.split(":")[3], arn.rpartition("/")[2]
                    _delete_dsql_cluster(boto3.client("dsql", region_name=region), name)
            dsql.get_waiter("cluster_not_exists").wait(identifier=identifier)
        except (BotoCoreError, ClientError) as error:
            raise CourseError(f"The DSQL cluster {identifier} could not be removed ({error}).") from error


def _delete_dsql_cluster(dsql: Any, identifier: str) -> None:
    status = dsql.get_cluster(identifier=identifier)["status"]
    if status == "PENDING_DELETE":
        return
    if status != "PENDING_SETUP":
        dsql.get_waiter("cluster_active").wait(identifier=identifier)
    dsql.update_cluster(identifier=identifier, deletionProtectionEnabled=False)
    dsql.delete_cluster(identifier=identifier)


def delete_clusters(rds: Any, report: Reporter) -> None:
    """Delete every cluster with its instances and endpoints, and wait until they are gone. Raises CourseError.

    A cluster's global database is deleted with it, including its clusters in other Regions.
    """
    clear_journals(Home(default_home()))
    for name in list_cluster_ids(rds):
        report(f"Removing the cluster {name} ...")
        try:
            for region, peer in _dissolve_global_database(rds, name):
                report(f"Removing the cluster {peer} of the same global database, in {region} ...")
                _delete_cluster(boto3.client("rds", region_name=region), peer)
            _delete_cluster(rds, name)
        except (BotoCoreError, ClientError, StillWaitingError) as error:
            raise CourseError(
                f"The cluster {name} could not be removed ({error}). Check `aurora-lab status` and run the "
                "command again, or start over with an empty region: `aurora-lab reset`."
            ) from error


def list_clusters_to_delete(rds: Any, dsql: Any) -> list[str]:
    """Return the names that a learner has to confirm. Raises CourseError."""
    return [*list_cluster_ids(rds), *_list_global_peers(rds), *list_dsql_cluster_ids(dsql)]


def _list_global_peers(rds: Any) -> list[str]:
    """Return the clusters in other Regions that `delete_clusters` deletes, as `name (Region)`. Raises CourseError."""
    try:
        groups = [_member_locations(item) for item in rds.describe_global_clusters()["GlobalClusters"]]
    except (BotoCoreError, ClientError) as error:
        raise CourseError(f"The global databases could not be listed ({error}).") from error
    here = rds.meta.region_name
    return [
        f"{name} ({region})"
        for members in groups
        if here in dict(members)
        for region, name in members
        if region != here
    ]


def _member_locations(global_cluster: dict[str, Any]) -> list[tuple[str, str]]:
    """Return each member's Region and name."""
    arns = (member["DBClusterArn"].split(":") for member in global_cluster["GlobalClusterMembers"])
    return [(arn[3], arn[-1]) for arn in arns]


def _dissolve_global_database(rds: Any, name: str) -> list[tuple[str, str]]:
    """Delete the cluster's global database, if it has one. Return the Region and name of its other members."""
    location = (rds.meta.region_name, name)
    for global_cluster in rds.describe_global_clusters()["GlobalClusters"]:
        if location in (members := _member_locations(global_cluster)):
            primary = max(global_cluster["GlobalClusterMembers"], key=lambda member: member["IsWriter"])
            leave_global_database(rds, primary)
            return [member for member in members if member != location]
    return []


def _delete_cluster(rds: Any, name: str) -> None:
    cluster = rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]
    # Without its KMS key, a cluster never becomes available, but it can still be deleted.
    is_inaccessible = cluster["Status"].startswith("inaccessible")
    if cluster["Status"] == "stopped":
        rds.start_db_cluster(DBClusterIdentifier=name)
    if not is_inaccessible:
        rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=name)
    if cluster.get("DeletionProtection"):
        rds.modify_db_cluster(DBClusterIdentifier=name, DeletionProtection=False, ApplyImmediately=True)
    for endpoint in rds.describe_db_cluster_endpoints(DBClusterIdentifier=name)["DBClusterEndpoints"]:
        if endpoint["EndpointType"] == "CUSTOM":
            endpoint_id = endpoint["DBClusterEndpointIdentifier"]
            rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier=endpoint_id)
    # Delete the readers first, because deleting a writer that has readers causes a failover.
    members = sorted(cluster["DBClusterMembers"], key=lambda member: member["IsClusterWriter"])
    instances = [member["DBInstanceIdentifier"] for member in members]
    for instance in instances:
        if not is_inaccessible:
            rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=instance)
        rds.delete_db_instance(DBInstanceIdentifier=instance)
    for instance in instances:
        rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=instance)
    rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
    rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name)


def run_lesson_setup(lesson: Lesson, runner: KernelRunner) -> None:
    """Run the lesson's setup cell, if it has one, and close the runner. Raise CourseError if the cell fails."""
    try:
        succeeded = not lesson.setup_cell or runner.run(lesson.setup_cell)
    finally:
        runner.close()
    if not succeeded:
        raise CourseError(
            f"The setup of lesson {lesson.id} failed. Look at `aurora-lab status`, and run the command again."
        )


def solved_cells_before(paths: CoursePaths, exercise: str) -> list[Notebook]:
    """Return the solved lesson's code cells that precede an exercise. Raises CourseError."""
    number = exercise.partition(".")[0]
    path = paths.solved_notebook_path(number)
    cells: list[Notebook] = []
    for cell in notebooks.read(path).cells:
        mark = notebooks.cell_mark(cell)
        if mark.get("exercise") == exercise:
            return cells
        if cell.cell_type == "code" and mark.get("role") in ("given", "answer"):
            cell.source = strip_solution_markers(cell.source)
            cells.append(cell)
    raise CourseError(f"Lesson {number} has no exercise {exercise}.")


def run_solved_cells(cells: list[Notebook], runner: KernelRunner, report: Reporter) -> None:
    """Run the cells and close the runner. Errors are ignored, because some cells demonstrate a failure."""
    try:
        for cell in cells:
            exercise = notebooks.cell_mark(cell).get("exercise", "")
            if exercise and notebooks.cell_mark(cell)["role"] == "answer":
                report(f"Doing {exercise} ...")
            runner.run(cell.source)
    finally:
        runner.close()


def reload_instructions(exercise: str) -> str:
    """Return the steps for continuing in a notebook that was open during the checkpoint."""
    steps = "File > Reload Notebook from Disk (if JupyterLab asks: Revert), then Kernel > Restart Kernel"
    return (
        f"{steps}, then `from aurora_lab import lab; lab.resume()` in a new cell."
        if exercise
        else f"{steps}."
    )


def fill_in_solutions(path: Path, lesson_path: Path, cells: list[Notebook], solved: Collection[str]) -> str:
    """Return a learner's notebook as JSON with solutions in its unanswered cells, or "" if nothing changes.

    The learner's answers are kept. If an answer hasn't passed its check yet, the solution is shown below it. Raises
    NotebookError.
    """
    notebook = notebooks.read(path)
    try:
        answered = _answered_exercises(notebook, notebooks.read(lesson_path))
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        raise NotebookError(f"{path.name} has malformed cells.") from error
    answers = {
        mark["exercise"]: cell.source for cell in cells if "exercise" in (mark := notebooks.cell_mark(cell))
    }
    cell_ids = {cell.get("id") for cell in notebook.cells}
    before, filled = notebooks.dumps(notebook), []
    for cell in notebook.cells:
        filled.append(cell)
        mark = notebooks.cell_mark(cell)
        exercise = mark.get("exercise", "")
        if mark.get("role") != "answer" or exercise not in answers or exercise in solved:
            continue
        if exercise not in answered:
            notebooks.set_checkpoint_answer(cell, answers[exercise])
        elif (solution_id := f"solution-{exercise.replace('.', '-')}") not in cell_ids:
            text = f"This is how the lesson solves {exercise}:\n\n```\n{answers[exercise]}\n```"
            filled.append(notebooks.new_markdown_cell(text, solution_id))
    notebook.cells = filled
    after = notebooks.dumps(notebook)
    return "" if after == before else after


def _answered_exercises(notebook: Notebook, original: Notebook) -> set[str]:
    """Return the exercises for which the grader would find an answer by the learner, right or wrong."""

    def tokens_by_exercise(submission: Notebook) -> dict[str, list[str]]:
        blocks = merge_answers(submission, original)
        return {block.exercise: " ".join(cell.source for cell in block.answer).split() for block in blocks}

    blank_answers = tokens_by_exercise(original)
    filled = {
        notebooks.cell_mark(cell).get("exercise")
        for cell in notebook.cells
        if notebooks.has_checkpoint_answer(cell)
    }
    return {
        name
        for name, answer in tokens_by_exercise(notebook).items()
        if answer not in ([], blank_answers[name])
    } - filled
