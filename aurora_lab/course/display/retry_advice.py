"""Says how to try an answer again. That depends on the editor, so a check's explanation only says what to correct."""

from __future__ import annotations

from aurora_lab.course.display.cards import Card, Status

WITH_UNDO = (
    "After a correction, run your answer and the cells up to this check. The lab first undoes their last run, so "
    "keep every step in your answer."
)
# `lab.set_up` and `aurora-lab checkpoint` wouldn't do: they keep snapshots, RDS instances, groups and outages.
START_OVER = (
    "start over: `{prompt}aurora-lab reset --yes` sets all clusters aside, and keeps your progress. Then restart the "
    "kernel, and run the cells from the top."
)


def retry_row(*, can_undo: bool, is_in_kernel: bool) -> tuple[str, str]:
    """Return the row of a failed card. A card in a terminal can't tell which editor runs the answer."""
    if can_undo:
        return ("To retry", WITH_UNDO)
    if is_in_kernel:
        editor = "In this editor, the lab can't undo their last run. If that run changed the region, "
    else:
        editor = "JupyterLab and VS Code first undo their last run. Anywhere else, if that run changed the region, "
    start_over = START_OVER.format(prompt="!" if is_in_kernel else "")
    return (
        "To retry",
        f"After a correction, run your answer and the cells up to this check. {editor}{start_over}",
    )


def build_already_exists_card(*, can_undo: bool) -> Card:
    """Return the advice below an error such as DBClusterAlreadyExistsFault. Its cause isn't known."""
    if can_undo:
        advice = (
            "Does another cell or the console create it, or does this cell create it twice? If you added this cell "
            "yourself, it may be from its last run: the lab undoes only the lesson's own cells."
        )
    else:
        advice = (
            "In this editor, the lab can't undo a cell's last run. If it is from that run, "
            + START_OVER.format(prompt="!")
        )
    return Card(Status.INFO, "That exists already, so the rest of the cell didn't run.", (("", advice),))
