"""Tests running cells again, in a kernel that is driven as JupyterLab or VS Code drives it."""

from __future__ import annotations

import pytest

from aurora_lab.course.formats import notebooks
from support.course.learner_kernel import start_learner_kernel

pytestmark = [
    pytest.mark.slow(ci=True, covers=("aurora_lab/emulator/controlplane/savepoints",)),
    pytest.mark.timeout(600),
]


@pytest.fixture
def kernel():
    with start_learner_kernel("00") as started:
        yield started


def instance_names(kernel):
    return sorted(
        item["DBInstanceIdentifier"] for item in kernel.region.rds.describe_db_instances()["DBInstances"]
    )


def test_going_back_asks_first_and_leaves_other_clusters_alone(kernel):
    rds = kernel.region.rds
    kernel.solve_up_to("00.4")
    rds.create_db_cluster(
        DBClusterIdentifier="mine",
        Engine="aurora-postgresql",
        MasterUsername="me",
        MasterUserPassword="my-own-secret",
    )
    instances = instance_names(kernel)
    assert instances

    question = kernel.answer("00.2")
    assert (question.error, "Go back to 00.2?" in question.text) == ("CellNotRunError", True)
    assert instance_names(kernel) == instances
    assert ": passed" in kernel.check("00.3")
    assert kernel.answer("00.2").error == "CellNotRunError", "another cell in between withdraws the question"

    confirmed = kernel.answer("00.2")
    assert (confirmed.error, "Undone first" in confirmed.text) == ("", True)
    assert instance_names(kernel) == []
    assert rds.describe_db_clusters(DBClusterIdentifier="mine")["DBClusters"][0]["Status"] == "available"
    assert not kernel.answer("00.3").error
    assert ": passed" in kernel.check("00.3")


def test_answer_runs_again_after_kernel_restart_and_added_cell_gets_the_apis_error(kernel):
    kernel.solve_up_to("00.4")
    kernel.restart()
    again = kernel.answer("00.3")
    assert (again.error, "Undone first" in again.text) == ("", True)
    kernel.restart()
    assert ": passed" in kernel.check("00.3")
    assert "DBInstanceAlreadyExists" in kernel.run(kernel.solutions["answer-00-3"]).text


def test_cells_are_recognized_by_the_handles_of_vs_code(kernel):
    positions = {cell.id: position for position, cell in enumerate(notebooks.read(kernel.path).cells)}

    def run(cell):
        sevens, ones = divmod(positions[cell.id], 7)
        handle = f"X{sevens}{ones}" if sevens else f"W{ones}"
        return kernel.run(
            kernel.solutions[cell.id], f"vscode-notebook-cell:{kernel.path}#{handle}sZmlsZQ%3D%3D"
        )

    for cell in kernel.cells:
        assert not run(cell).error
        if cell.id == "answer-00-3":
            break
    again = run(cell)
    assert (again.error, "Undone first" in again.text) == ("", True)
    assert ": passed" in kernel.check("00.3")
