"""Brings a region to the start of a lesson, or of one of its exercises.

It removes all clusters, and creates what the lesson starts with. For an exercise, it then runs the solved lesson up to
there.

Nobody loses anything that they have done: what's solved stays solved, and answers, predictions and hints stay as they
are. The solution's predictions aren't made, since they would count as the learner's.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

import boto3  # type: ignore[import-untyped]
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.course import notebooks
from aurora_lab.course.answers import restore
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.notebooks import Notebook, NotebookError
from aurora_lab.course.places import CourseError, Places
from aurora_lab.course.plaintext import Runner
from aurora_lab.course.source import only_solution

Say = Callable[[str], None]


def clusters(rds: Any) -> list[str]:
    """The identifiers of the region's clusters. Raises CourseError."""
    try:
        return [item["DBClusterIdentifier"] for item in rds.describe_db_clusters()["DBClusters"]]
    except (BotoCoreError, ClientError) as error:
        raise CourseError(f"The region does not say which clusters it has ({error}).") from error


def clients() -> tuple[Any, Any]:
    """Clients for RDS and DSQL in the region that this process's environment leads to."""
    return boto3.client("rds"), boto3.client("dsql")


def dsql_clusters(dsql: Any) -> list[str]:
    """The identifiers of the region's DSQL clusters. Raises CourseError."""
    try:
        return [item["identifier"] for item in dsql.list_clusters()["clusters"]]
    except (BotoCoreError, ClientError) as error:
        raise CourseError(f"The region does not say which clusters it has ({error}).") from error


def remove_dsql_clusters(dsql: Any, say: Say) -> None:
    """Delete every DSQL cluster, and wait until they are gone. Raises CourseError."""
    for identifier in dsql_clusters(dsql):
        say(f"Removing the DSQL cluster {identifier} ...")
        try:
            found = dsql.get_cluster(identifier=identifier)
            if found["status"] == "PENDING_SETUP":
                _delete_dsql(dsql, identifier)
            else:
                # Its peers go with it: linked clusters are one database.
                for arn in found.get("multiRegionProperties", {}).get("clusters", [found["arn"]]):
                    region, name = arn.split(":")[3], arn.rpartition("/")[2]
                    _delete_dsql(boto3.client("dsql", region_name=region), name)
            dsql.get_waiter("cluster_not_exists").wait(identifier=identifier)
        except (BotoCoreError, ClientError) as error:
            raise CourseError(f"The DSQL cluster {identifier} could not be removed ({error}).") from error


def _delete_dsql(dsql: Any, identifier: str) -> None:
    status = dsql.get_cluster(identifier=identifier)["status"]
    if status == "PENDING_DELETE":
        return
    if status != "PENDING_SETUP":
        dsql.get_waiter("cluster_active").wait(identifier=identifier)
    dsql.update_cluster(identifier=identifier, deletionProtectionEnabled=False)
    dsql.delete_cluster(identifier=identifier)


def remove_clusters(rds: Any, say: Say) -> None:
    """Delete every cluster with its instances and endpoints, and wait until they are gone. Raises CourseError."""
    for name in clusters(rds):
        say(f"Removing the cluster {name} ...")
        try:
            _remove(rds, name)
        except (BotoCoreError, ClientError) as error:
            raise CourseError(
                f"The cluster {name} could not be removed ({error}). Look at `aurora-lab status`, and run the "
                "command again; or begin with a new region: `aurora-lab reset`."
            ) from error


def _remove(rds: Any, name: str) -> None:
    cluster = rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]
    # Without its KMS key, it won't become available, but can be deleted as it is.
    lost = cluster["Status"].startswith("inaccessible")
    if cluster["Status"] == "stopped":
        rds.start_db_cluster(DBClusterIdentifier=name)
    if not lost:
        rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=name)
    if cluster.get("DeletionProtection"):
        rds.modify_db_cluster(DBClusterIdentifier=name, DeletionProtection=False, ApplyImmediately=True)
    for endpoint in rds.describe_db_cluster_endpoints(DBClusterIdentifier=name)["DBClusterEndpoints"]:
        if endpoint["EndpointType"] == "CUSTOM":
            custom = endpoint["DBClusterEndpointIdentifier"]
            rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier=custom)
    # The readers first: deleting a writer that has readers causes a failover.
    members = sorted(cluster["DBClusterMembers"], key=lambda member: member["IsClusterWriter"])
    instances = [member["DBInstanceIdentifier"] for member in members]
    for instance in instances:
        if not lost:
            rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=instance)
        rds.delete_db_instance(DBInstanceIdentifier=instance)
    for instance in instances:
        rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=instance)
    rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
    rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name)


def begin(lesson: Lesson, runner: Runner) -> None:
    """Run the cell that creates what a lesson starts with, if it has one, and end the runner. Raises CourseError."""
    try:
        good = not lesson.begin or runner.run(lesson.begin)
    finally:
        runner.close()
    if not good:
        raise CourseError(
            f"What lesson {lesson.id} starts from could not be made. Look at `aurora-lab status`, and run the "
            "command again."
        )


def solved_until(places: Places, exercise: str) -> list[Notebook]:
    """The code cells of the solved lesson before an exercise's answer. Raises CourseError."""
    number = exercise.partition(".")[0]
    path = places.source(number).with_suffix(".ipynb")
    found: list[Notebook] = []
    for cell in notebooks.read(path).cells:
        mark = notebooks.mark(cell)
        if mark.get("exercise") == exercise:
            return found
        if cell.cell_type == "code" and mark.get("role") in ("given", "answer"):
            cell.source = only_solution(cell.source)
            found.append(cell)
    raise CourseError(f"Lesson {number} has no exercise {exercise}.")


def run_until(cells: list[Notebook], runner: Runner, say: Say) -> None:
    """Run the solved cells, and end the runner. Some cells fail, since they show a failure."""
    try:
        for cell in cells:
            exercise = notebooks.mark(cell).get("exercise", "")
            if exercise and notebooks.mark(cell)["role"] == "answer":
                say(f"Doing {exercise} ...")
            runner.run(cell.source)
    finally:
        runner.close()


def reload_first(exercise: str) -> str:
    """How to go on in a notebook that was open meanwhile."""
    steps = "File > Reload Notebook from Disk (if JupyterLab asks: Revert), then Kernel > Restart Kernel"
    return (
        f"{steps}, then `from aurora_lab import lab; lab.resume()` in a new cell."
        if exercise
        else f"{steps}."
    )


def fill_in(path: Path, lesson: Path, cells: list[Notebook], solved: Collection[str]) -> str:
    """A learner's notebook with the solved answers where there are none; empty if there's nothing to fill in.

    The learner's own answers stay. Below one that isn't solved yet, the solution is shown. Raises NotebookError.
    """
    notebook = notebooks.read(path)
    try:
        own = _answered(notebook, notebooks.read(lesson))
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        raise NotebookError(f"{path.name} has cells that no notebook has.") from error
    answers = {
        mark["exercise"]: cell.source for cell in cells if "exercise" in (mark := notebooks.mark(cell))
    }
    there = {cell.get("id") for cell in notebook.cells}
    before, filled = notebooks.dumps(notebook), []
    for cell in notebook.cells:
        filled.append(cell)
        mark = notebooks.mark(cell)
        exercise = mark.get("exercise", "")
        if mark.get("role") != "answer" or exercise not in answers or exercise in solved:
            continue
        if exercise not in own:
            notebooks.fill_in(cell, answers[exercise])
        elif (shown := f"solution-{exercise.replace('.', '-')}") not in there:
            text = f"This is how the lesson solves {exercise}:\n\n```\n{answers[exercise]}\n```"
            filled.append(notebooks.prose(text, shown))
    notebook.cells = filled
    after = notebooks.dumps(notebook)
    return "" if after == before else after


def _answered(notebook: Notebook, handed_out: Notebook) -> set[str]:
    """The exercises with an answer of the learner's own, right or wrong, as the grader finds it."""

    def words(each: Notebook) -> dict[str, list[str]]:
        blocks = restore(each, handed_out)
        return {block.exercise: " ".join(cell.source for cell in block.answer).split() for block in blocks}

    bare = words(handed_out)
    filled = {notebooks.mark(cell).get("exercise") for cell in notebook.cells if notebooks.is_filled_in(cell)}
    return {name for name, answer in words(notebook).items() if answer not in ([], bare[name])} - filled
