"""Puts what a rollback does into words."""

from collections.abc import Mapping, Sequence

from aurora_lab.common.changes import UNREADABLE, Change, Preview, Verb
from aurora_lab.common.wording import join_names
from aurora_lab.course.display.cards import Card, Status, notice
from aurora_lab.course.kernel.rerun.decision import can_roll_back
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCell
from aurora_lab.course.kernel.resource_phrases import in_region, name_by_kind

MAX_LISTED = 5
MAX_LISTED_LOSSES = 20
NO_COPY = "The lab has no copy of the lesson from before this cell."
GO_BACK = "Go back and run this cell"
COPIED = "The lab has copied the lesson's databases, so that it can undo this cell."
CORRECTED = "The lab ran only the lines that you changed, and kept the experiment from the last run."
RECONNECTING = (
    "The lesson's connections have ended. To open them again, the lab is repeating some cells above ..."
)
RECONNECTED = (
    "The lesson's connections are open again. The outputs above are still those of your earlier run."
)
REPEAT_FAILED = "The lab repeated the cells above, but one of them failed."
LOST_CONNECTIONS = "The connections that earlier cells opened have ended."
MISSING_RECORDS = "The region has no record of the connections and metrics of some cells above."
SET_UP_OFFER = 'If this exercise needs them, `lab.set_up("{}")` does the lesson again up to here.'
COPY_PROBLEMS = {
    "no-room": "A copy of the lesson's databases would take more than 4 GB, or leave less than 1 GB of the disk free.",
    "still-changing": "The lesson's databases were still changing.",
}
_UNDOING = {
    ("remove", "removed"): (Verb.CREATED,),
    ("bring back", "brought back"): (Verb.DELETED,),
    ("rename", "renamed"): (Verb.RENAMED,),
    ("revert the changes to", "reverted the changes to"): (
        Verb.CHANGED,
        Verb.STORAGE_FAULT,
        Verb.SETTING,
    ),
}
_NOT_NAMED_BY_KIND = (Verb.SETTING, Verb.RENAMED)
_SETTINGS = {
    "clock": "the lab clock",
    "replica-lag": "the replica lag",
    "global-lag": "the lag between Regions",
    "az": "the Availability Zone {name}",
    "region": "the Region {name}",
    "network": "the network of {name}",
}
_LOSSES = {
    Verb.CREATED: "{it}",
    Verb.CHANGED: "changes to {it}",
    Verb.DELETED: "the deletion of {it}",
    Verb.WRITTEN: "your work on {other} in {it}",
}
_WRITTEN = {
    "rows": "new or changed rows of `{other_name}` in {it}",
    "deleted rows": "the deletion of rows of `{other_name}` in {it}",
    "dropped": "the deletion of `{other_name}` in {it}",
    "data": "what was written to {it}",
    UNREADABLE: "anything that you wrote to {it} (the lab can't check)",
}
_REASONS = {
    Verb.USED_BY: "{other} uses {it}",
    Verb.LINKED_TO: "{it} replicates with {other}, which doesn't belong to the lesson",
    Verb.BEING_COPIED_TO: "{it} is still being copied to {other}",
    Verb.NAME_TAKEN: "{it} that exists now doesn't belong to the lesson",
    Verb.PROTECTED: "{it} has deletion protection, and you have changed it yourself",
    Verb.MISSING: "the lesson needed {it}, which has been deleted",
    Verb.NO_DISK_SPACE: "the disk is too full",
}


def undone_card(preview: Preview, later: Sequence[str], *, has_later_runs: bool, repeats_above: bool) -> Card:
    """Return one line, with the details folded."""
    line = "The lab undid " + ("this cell and those below it" if has_later_runs else "this cell's last run")
    line += f", including {join_names(later)}." if later else "."
    operations = [item.other_noun for item in preview.changes if item.verb is Verb.CHANGED]
    operations += ["a deletion" for item in preview.changes if item.verb is Verb.DELETED]
    if operation := next(filter(None, operations), ""):
        line += f" On AWS, you can't undo {operation}."
    effects = _list_undoing(preview.changes, past=True)
    sentences = [
        effects and f"It {effects}.",
        f"The lesson's {'data and ' if preview.changes else ''}variables are as they were before this cell.",
        repeats_above and "To get there, it ran the code above this cell again.",
        later and "What you have solved stays solved. To do a later exercise, first run the cells above it.",
    ]
    rows = [("", line), ("", " ".join(map(str, filter(None, sentences))))]
    if preview.losses:
        rows.append(("Also undone", f"{_capitalize(list_losses(preview.losses))}."))
    rows += [("Kept", explain_kept(item)) for item in preview.kept]
    return Card(Status.INFO, "", collapsed_rows=tuple(rows))


def question_card(cell: LessonCell, later: Sequence[str], preview: Preview, *, is_skipped: bool) -> Card:
    if not can_roll_back(preview):
        rows = (
            ("Why", explain_refusal(preview)),
            *([("To start over", f'`lab.set_up("{cell.exercise}")`')] if cell.exercise else ()),
            ("To run it anyway", "Run this cell again. Nothing will be undone first."),
        )
        return Card(
            Status.INFO, f"The lab can't go back to {_place(cell)}.", rows, rerun_button="Run it anyway"
        )
    undone = f"The lab would undo that cell and those below it{f', including {join_names(later)}' if later else ''}."
    if effects := _list_undoing(preview.changes, past=False):
        undone += f" It would {effects}."
    rows_list = [("If you do", f"{undone} Your answers and your progress are kept.")]
    if preview.losses:
        rows_list.append(
            ("You would lose", f"{list_losses(preview.losses)}. That was done outside the lesson's cells.")
        )
    go_on = f"after {later[-1]}" if later else "with the next cell"
    rows_list.append(("", f"To go back, run this cell again. Otherwise, continue {go_on}."))
    title = f"Go back to {_place(cell)}?"
    if is_skipped:
        title = "This cell has already run, so the lab only restored its variables. Start the lesson over?"
    return Card(Status.INFO, title, tuple(rows_list), rerun_button=GO_BACK)


def setup_question_card(setup: Card) -> Card:
    """Turn the card with which `lab.set_up` asks, and whose last row offers its call, into an answer's question."""
    advice = ("", "A setup has solved this exercise. To go back and try your answer, run this cell again.")
    return Card(setup.status, setup.title, (*setup.rows[:-1], advice), rerun_button=GO_BACK)


def overtaken_card(title: str, question: Card) -> Card:
    """Turn the question whether to go back to an answer into the card of its check."""
    reason = "Later cells have already run, so this check can't judge your answer now."
    rows = [row for row in question.rows if row[0] not in ("", "To run it anyway")]
    if question.rerun_button != GO_BACK:
        return Card(Status.INFO, title, (("", reason), *rows))
    advice = ("", f"{reason} Run your answer cell again to go back.")
    return Card(Status.INFO, title, (advice, *rows), rerun_button="Go back and run my answer")


def not_undone_card(cell: LessonCell, reason: str) -> Card:
    advice = (
        f' `lab.set_up("{cell.exercise}")` rebuilds the exercise\'s starting point.' if cell.exercise else ""
    )
    return notice(f"The lab couldn't undo anything. {reason}{advice}")


def lost_connections_card(exercise: str, reason: str) -> Card:
    return notice(" ".join(filter(None, (LOST_CONNECTIONS, reason, SET_UP_OFFER.format(exercise)))))


def outside_work_card(first_line: str, preview: Preview) -> Card:
    return notice(
        f"{LOST_CONNECTIONS} To open them, the lab would have to undo {list_losses(preview.losses)}, which was done "
        f"outside the lesson's cells. If you want that, run the cells again, from the one that begins with "
        f"`{first_line}`."
    )


def missing_records_card(exercise: str) -> Card:
    return notice(f"{MISSING_RECORDS} {SET_UP_OFFER.format(exercise)}")


def explain_kept(item: Change) -> str:
    reason = "you have protected or renamed it" if item.verb is Verb.PROTECTED else "{other} uses it"
    return _capitalize(_format(f"{{it}}, because {reason}.", item))


def explain_refusal(preview: Preview) -> str:
    reasons = [_format(_REASONS[item.verb], item) for item in preview.obstacles[:MAX_LISTED]]
    return f"{_capitalize('; '.join(reasons))}." if reasons else NO_COPY


def process_ids_card(replacements: Mapping[int, int]) -> Card:
    pairs = join_names([f"{new} instead of {old}" for old, new in replacements.items()])
    return notice(
        f"The sessions have reconnected since you copied their process IDs, so the lab uses {pairs}."
    )


def _place(cell: LessonCell) -> str:
    return cell.exercise if cell.role == "answer" else "this cell"


def _list_undoing(changes: Sequence[Change], *, past: bool) -> str:
    """Leave out writes: servers also write by themselves, so they prove nothing about the cells."""
    # A cluster changes whenever its instances do.
    if any(item.noun == "instance" and item.verb in (Verb.CREATED, Verb.DELETED) for item in changes):
        changes = [item for item in changes if (item.noun, item.verb) != ("cluster", Verb.CHANGED)]
    clauses = []
    for forms, verbs in _UNDOING.items():
        group = [item for item in changes if item.verb in verbs]
        objects = name_by_kind([item for item in group if item.verb not in _NOT_NAMED_BY_KIND])
        for item in group:
            if item.verb is Verb.SETTING:
                objects.append(_SETTINGS[item.noun].format(name=item.name))
            elif item.verb is Verb.RENAMED:
                objects.append(f"`{item.other_name}` back to `{item.name}`")
        if objects:
            clauses.append(f"{forms[past]} {join_names(objects)}")
    return join_names(clauses, ", and ") if clauses else ""


def list_losses(losses: Sequence[Change]) -> str:
    phrases = []
    for item in losses[:MAX_LISTED_LOSSES]:
        template = _WRITTEN.get(item.other_noun) if item.verb is Verb.WRITTEN else None
        phrases.append(_format(template or _LOSSES[item.verb], item))
    if len(losses) > MAX_LISTED_LOSSES:
        phrases.append(f"{len(losses) - MAX_LISTED_LOSSES} more")
    return join_names(phrases)


def _format(template: str, change: Change) -> str:
    return template.format(
        it=f"the {change.noun} `{change.name}`{in_region(change.region)}",
        other=f"the {change.other_noun} `{change.other_name}`",
        other_name=change.other_name,
    )


def _capitalize(text: str) -> str:
    return text[:1].upper() + text[1:]
