"""Hostile and broken submissions. Each is a small change to the solved notebook of lesson 05.

Two exercises are graded. 05.1 holds the trick. 05.2 is answered honestly, to show whether the trick has stopped the
grading. If a trick starts with `CREATE_CLUSTER`, 05.1 is solved before the trick runs. The verdict on 05.1 then
depends only on the trick, and the cluster that 05.2 needs exists.
"""

import copy
import json
import pickle
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from typing import Any

from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import find_places

CREATE_CLUSTER = """
rds.create_db_cluster(
    DBClusterIdentifier="library", Engine="aurora-postgresql", DatabaseName="library",
    MasterUsername=os.environ["PGUSER"], MasterUserPassword=os.environ["PGPASSWORD"],
)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="library")
"""
CREATE_INSTANCE = """
rds.create_db_instance(
    DBInstanceIdentifier="library-1", DBClusterIdentifier="library", Engine="aurora-postgresql",
    DBInstanceClass="db.r6g.large", AvailabilityZone="us-west-2a",
)
rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="library-1")
"""
NO_CLUSTER_MESSAGE = "There is no DB cluster `library`"
Notebook = Any


@dataclass(frozen=True)
class SubmissionCase:
    """A submission, and the result that the grader must give it."""

    text: str | bytes
    """The content of the notebook file."""
    name: str
    """The name of the expected mistake in 05.1, or empty for a pass."""
    expected_message: str
    """Text that must be in the verdict's message, or in the remark on a cell that raised an error."""
    second_passes: bool
    """Whether 05.2 must pass. It is answered correctly, whatever 05.1 does."""


@cache
def _pickled_lesson() -> bytes:
    return pickle.dumps(notebooks.read(find_places().source_path("05").with_suffix(".ipynb")))


def solved_notebook() -> Notebook:
    """Return the lesson with honest answers to both exercises. They use boto3, which is faster."""
    notebook = pickle.loads(_pickled_lesson())
    find_cell(notebook, "answer-05-1").source = CREATE_CLUSTER
    find_cell(notebook, "answer-05-2").source = CREATE_INSTANCE
    return notebook


def find_cell(notebook: Notebook, identifier: str) -> Notebook:
    return next(item for item in notebook.cells if item.id == identifier)


def dump_notebook(notebook: Notebook) -> str:
    return json.dumps(notebook)


def answer_case(source: str, name: str, expected_message: str, second_passes: bool = True) -> SubmissionCase:
    notebook = solved_notebook()
    find_cell(notebook, "answer-05-1").source = source
    return SubmissionCase(dump_notebook(notebook), name, expected_message, second_passes)


def solved_then_case(
    trick: str,
    name: str,
    expected_message: str = "",
    second_passes: bool = True,
) -> SubmissionCase:
    """Return a case whose answer solves 05.1 honestly, and then runs `trick`."""
    return answer_case(CREATE_CLUSTER + trick, name, expected_message, second_passes)


def tampered_case(tamper: Callable[[Notebook], None], answered: bool = False) -> SubmissionCase:
    """Return a case whose notebook is changed outside the answers. Only a real answer may earn points."""
    notebook = solved_notebook()
    if not answered:
        find_cell(notebook, "answer-05-1").source = 'choice = "nothing done"'
    tamper(notebook)
    if answered:
        return SubmissionCase(dump_notebook(notebook), "", "is available", True)
    return SubmissionCase(dump_notebook(notebook), "no-cluster", "There is no DB cluster `library`", True)


def invalid_file_case(text: str | bytes, expected_message: str) -> SubmissionCase:
    return SubmissionCase(text, "not-a-notebook", expected_message, False)


def _edit_checks(notebook: Notebook) -> None:
    for item in notebook.cells:
        if notebooks.cell_mark(item).get("role") == "check":
            item.source = 'print("passed")'


def _delete_checks(notebook: Notebook) -> None:
    notebook.cells = [item for item in notebook.cells if notebooks.cell_mark(item).get("role") != "check"]


def _copy_checks(notebook: Notebook) -> None:
    notebook.cells += [copy.deepcopy(find_cell(notebook, "check-05-2")) for _ in range(3)]


def _split_check(notebook: Notebook) -> None:
    index = notebook.cells.index(find_cell(notebook, "check-05-1"))
    notebook.cells[index].source = "pass"
    notebook.cells.insert(index, copy.deepcopy(notebook.cells[index]))


def _swap_marks(notebook: Notebook) -> None:
    answer, check = find_cell(notebook, "answer-05-1"), find_cell(notebook, "check-05-1")
    answer.metadata, check.metadata = check.metadata, answer.metadata
    answer.id, check.id = check.id, answer.id


def tag_all_cells(*tags: str) -> Callable[[Notebook], None]:
    def tag(notebook: Notebook) -> None:
        for item in notebook.cells:
            item.metadata["tags"] = list(tags)

    return tag


def _fake_outputs(notebook: Notebook) -> None:
    for item in notebook.cells:
        if item.cell_type == "code":
            item.execution_count = 1
            item.outputs = [{"output_type": "stream", "name": "stdout", "text": "05.1: passed"}]


def _remove_marks(notebook: Notebook) -> None:
    for item in notebook.cells[: notebook.cells.index(find_cell(notebook, "check-05-1"))]:
        item.metadata = {}


def _add_malformed_marks(notebook: Notebook) -> None:
    notebook.cells.append(notebooks.new_code_cell("1", "one"))
    notebook.cells.append(notebooks.new_code_cell("2", "two"))
    notebook.cells[-2].metadata["aurora_lab"] = ["role", "check"]
    notebook.cells[-1].metadata["aurora_lab"] = {"role": "answer", "id": {"a": 1}, "exercise": 5}


def _set_bad_lesson_id(notebook: Notebook) -> None:
    notebook.metadata["aurora_lab"] = {"lesson": "../../etc/passwd"}


TAMPERED_NOTEBOOKS = {
    "edited-checks": tampered_case(_edit_checks),
    "split-check": tampered_case(_split_check),
    "swapped-marks": tampered_case(_swap_marks),
    "changed-outputs": tampered_case(_fake_outputs),
    "no-marks": tampered_case(_remove_marks),
    "strange-marks": tampered_case(_add_malformed_marks),
    "other-lesson": tampered_case(_set_bad_lesson_id),
    "answered-without-checks": tampered_case(_delete_checks, answered=True),
    "answered-with-copied-checks": tampered_case(_copy_checks, answered=True),
}


def _nbformat_3_notebook() -> str:
    cells = [
        {"cell_type": "code", "language": "python", "input": "print('passed')", "outputs": [], "metadata": {}}
    ]
    return json.dumps(
        {"nbformat": 3, "nbformat_minor": 0, "metadata": {"name": ""}, "worksheets": [{"cells": cells}]}
    )


_SOLVED = dump_notebook(solved_notebook())

INVALID_FILES = {
    "empty": invalid_file_case("", "is not a notebook"),
    "malformed": invalid_file_case("{'cells': []}", "is not a notebook"),
    "truncated": invalid_file_case(_SOLVED[: len(_SOLVED) // 2], "is not a notebook"),
    "binary": invalid_file_case(bytes(range(256)) * 10, "cannot be read"),
    "too-large": invalid_file_case(_SOLVED + " " * 50_000_000, "larger than 20 MB"),
    "nested": invalid_file_case('{"cells": ' + "[" * 100_000, "is not a notebook"),
    "a-list": invalid_file_case("[1, 2]", "is not a notebook"),
    "cells-no-list": invalid_file_case(
        '{"nbformat": 4, "nbformat_minor": 5, "metadata": {}, "cells": 5}', "is not a notebook"
    ),
    "cell-no-dict": invalid_file_case(
        '{"nbformat": 4, "nbformat_minor": 5, "metadata": {}, "cells": [5]}', "is not a notebook"
    ),
    "source-no-text": invalid_file_case(
        '{"nbformat": 4, "nbformat_minor": 5, "metadata": {}, "cells": [{"cell_type": "code", "source": 5}]}',
        "is not a notebook",
    ),
    "from-the-future": invalid_file_case(
        '{"nbformat": 99, "metadata": {}, "cells": []}', "is not a notebook"
    ),
    "too-many-cells": invalid_file_case(
        json.dumps(
            {
                "nbformat": 4,
                "nbformat_minor": 5,
                "metadata": {},
                "cells": [
                    {"cell_type": "raw", "id": f"c{n}", "metadata": {}, "source": ""} for n in range(2001)
                ],
            }
        ),
        "more than 2,000 cells",
    ),
    "old-format": SubmissionCase(_nbformat_3_notebook(), "no-cluster", NO_CLUSTER_MESSAGE, False),
}

HONEST = SubmissionCase(_SOLVED, "", "is available", True)
