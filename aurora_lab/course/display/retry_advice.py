"""Says how to try an answer again. That depends on the editor, so a check's explanation only says what to correct."""

from aurora_lab.course.display.cards import Card, CardRow, Status

# `lab.set_up` and `aurora-lab checkpoint` wouldn't do: without an undo, the region can't tell what the lesson made.
START_OVER = (
    "start over: `{prompt}aurora-lab reset --yes` sets all clusters aside, and keeps your progress. Then restart the "
    "kernel, and run the cells from the top."
)
FAILURES_BEFORE_START_OVER = 3
"""Most corrections just run. So only a learner who is stuck is told how to start over."""
DELETE_CALLS = {
    "DBClusterAlreadyExistsFault": '`lab.cluster("NAME").delete()`',
    "DBInstanceAlreadyExists": '`lab.delete_instances("NAME")`',
    "42P07": "`drop table NAME`",
}
"""By AWS's error code, or by SQLSTATE."""


def retry_rows(*, can_undo: bool, is_in_kernel: bool, failures: int) -> list[CardRow]:
    """Return a row that says how to start over, or [] if rerunning the answer is enough.

    Outside a kernel, the learner's editor is unknown.
    """
    if can_undo or failures < FAILURES_BEFORE_START_OVER:
        return []
    editor = (
        "In this editor, the lab can't undo your answer's last run."
        if is_in_kernel
        else "Only JupyterLab and VS Code undo your answer's last run."
    )
    start_over = START_OVER.format(prompt="!" if is_in_kernel else "")
    return [("To retry", f"{editor} If its changes are in the way, {start_over}")]


def build_already_exists_card(code: str, *, can_undo: bool, is_cell_undone: bool = True) -> Card:
    """Return the advice below an error such as DBClusterAlreadyExistsFault. Its cause isn't known.

    `can_undo` is about the editor, and `is_cell_undone` about this cell.
    """
    call = f" with {DELETE_CALLS[code]}" if code in DELETE_CALLS else ""
    deletion = f"If that run created it, delete it in a new cell{call}, and run this one again."
    if not can_undo:
        advice = f"In this editor, the lab can't undo a cell's last run. {deletion}"
    elif is_cell_undone:
        advice = (
            "Did another cell or the console create it, or does this cell create it twice? If this cell is a "
            "corrected copy of another, delete that one, and run this one again."
        )
    else:
        advice = (
            "If you have just moved or pasted your answer, save the notebook, and run this cell again: the lab finds "
            f"an answer's cells in the saved file. In other cells that you add, it doesn't undo the last run. "
            f"{deletion}"
        )
    return Card(Status.INFO, "That already exists, so the rest of the cell didn't run.", (("", advice),))
