"""Puts what a rollback does into words."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from aurora_lab.common.changes import UNREADABLE, Change, Preview, Verb
from aurora_lab.common.home import DEFAULT_REGION
from aurora_lab.course.display.cards import Card, Status, notice
from aurora_lab.course.kernel.rerun.decision import can_roll_back
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCell

MAX_LISTED = 5
MAX_LISTED_LOSSES = 20
NO_COPY = "The lab has no copy of the lesson from before this cell."
COPIED = "The lab has copied the lesson's databases, so that it can undo this cell."
COPY_PROBLEMS = {
    "no-room": "A copy of the lesson's databases would take more than 4 GB, or leave less than 1 GB of the disk free.",
    "still-changing": "The lesson's databases were still changing.",
}
_UNDOING = {
    Verb.CREATED: ("remove", "removed", "{it}"),
    Verb.DELETED: ("bring back", "brought back", "{it}"),
    Verb.RENAMED: ("rename", "renamed", "`{other_name}` back to `{name}`"),
    Verb.WRITTEN: ("roll back", "rolled back", "{it}"),
    Verb.CHANGED: ("roll back", "rolled back", "{it}"),
    Verb.STORAGE_FAULT: ("roll back", "rolled back", "the storage nodes of {it}"),
    Verb.SETTING: ("roll back", "rolled back", "{setting}"),
}
_SETTINGS = {
    "clock": "the speed of the lab clock",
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
    "data": "what was written to {it}",
    UNREADABLE: "anything that you wrote to {it}, which is down and can't be checked",
}
_REASONS = {
    Verb.USED_BY: "{other} uses {it}",
    Verb.LINKED_TO: "{it} replicates with {other}, which isn't the lesson's",
    Verb.BEING_COPIED_TO: "{it} is still being copied to {other}",
    Verb.NAME_TAKEN: "{it} that exists now isn't the lesson's",
    Verb.PROTECTED: "{it} has deletion protection, and you have changed it yourself",
    Verb.MISSING: "the lesson needed {it}, which was deleted",
    Verb.NO_DISK_SPACE: "the disk is too full",
}


def undone_card(cell: LessonCell, preview: Preview, *, has_later_runs: bool) -> Card:
    effects = _list_undoing(preview.changes, past=True)
    text = (
        f"Back at the start of {_place(cell)}: {effects}."
        if effects
        else f"Back at the start of {_place(cell)}."
    )
    rows = [("", f"{text} Run the cells below again, too." if has_later_runs else text)]
    if preview.losses:
        rows.append(("Also undone", f"{_capitalize(list_losses(preview.losses))}."))
    rows += [("Kept", explain_kept(item)) for item in preview.kept]
    return Card(Status.INFO, "", tuple(rows))


def question_card(cell: LessonCell, later: Sequence[str], preview: Preview, *, is_skipped: bool) -> Card:
    if not can_roll_back(preview):
        rows = (
            ("Why", explain_refusal(preview)),
            *([("To start over", f'`lab.set_up("{cell.exercise}")`')] if cell.exercise else ()),
            ("To run it anyway", "Run this cell again. It then meets everything as it is now."),
        )
        return Card(
            Status.INFO, f"The lab can't go back to {_place(cell)}.", rows, rerun_button="Run it anyway"
        )
    undone = f"undo {_join(later)}: " if later else ""
    effects = _list_undoing(preview.changes, past=False) or "restore the lesson's connections and files"
    rows_list = [("That would", f"{undone}{effects}. Your answers and your progress stay.")]
    if preview.losses:
        rows_list.append(
            ("You would lose", f"{list_losses(preview.losses)}. No cell of the lesson did that.")
        )
    rows_list.append(("To go back", "Run this cell again."))
    rows_list.append(
        ("To go on", f"Continue after {later[-1]}." if later else "Continue with the next cell.")
    )
    title = f"Go back to {_place(cell)}?"
    if is_skipped:
        title = "This cell has already run, so the lab only restored its variables. Start the lesson over?"
    return Card(Status.INFO, title, tuple(rows_list), rerun_button="Go back and run this cell")


def not_undone_card(cell: LessonCell, reason: str) -> Card:
    advice = f' `lab.set_up("{cell.exercise}")` builds its starting point anew.' if cell.exercise else ""
    return notice(f"The lab can't undo this cell's last run. {reason}{advice}")


def explain_kept(item: Change) -> str:
    reason = "you have protected or renamed it" if item.verb is Verb.PROTECTED else "{other} uses it"
    return _capitalize(_format(f"{{it}}, because {reason}.", item))


def list_resources(changes: Sequence[Change]) -> str:
    return _join([_format("{it}", item) for item in changes])


def explain_refusal(preview: Preview) -> str:
    reasons = [_format(_REASONS[item.verb], item) for item in preview.obstacles[:MAX_LISTED]]
    return f"{_capitalize('; '.join(reasons))}." if reasons else NO_COPY


def process_ids_card(replacements: Mapping[int, int]) -> Card:
    pairs = _join([f"{new} for {old}" for old, new in replacements.items()])
    return notice(
        f"The sessions have reconnected since you copied their process IDs, so the lab uses {pairs}."
    )


def _place(cell: LessonCell) -> str:
    return cell.exercise if cell.role == "answer" else "this cell"


def _list_undoing(changes: Sequence[Change], *, past: bool) -> str:
    objects_by_verb: dict[str, list[str]] = {}
    # One phrase for each resource is enough, and a cluster changes whenever its instances do.
    named = {(change.noun, change.name) for change in changes if change.verb is not Verb.CHANGED}
    has_instances = any(change.noun == "instance" and change.verb is not Verb.CHANGED for change in changes)
    distinct = [
        change
        for change in changes
        if change.verb is not Verb.CHANGED
        or not ((change.noun, change.name) in named or (change.noun == "cluster" and has_instances))
    ]
    ordered = sorted(distinct, key=lambda change: list(_UNDOING).index(change.verb))
    for change in ordered[:MAX_LISTED]:
        present_verb, past_verb, template = _UNDOING[change.verb]
        objects_by_verb.setdefault(past_verb if past else present_verb, []).append(_format(template, change))
    phrases = [f"{verb} {_join(objects)}" for verb, objects in objects_by_verb.items()]
    if (count := len(ordered) - MAX_LISTED) > 0:
        phrases.append(f"and {count} more")
    return "; ".join(phrases)


def list_losses(losses: Sequence[Change]) -> str:
    phrases = []
    for item in losses[:MAX_LISTED_LOSSES]:
        template = _WRITTEN.get(item.other_noun) if item.verb is Verb.WRITTEN else None
        phrases.append(_format(template or _LOSSES[item.verb], item))
    if len(losses) > MAX_LISTED_LOSSES:
        phrases.append(f"{len(losses) - MAX_LISTED_LOSSES} more")
    return _join(phrases)


def _format(template: str, change: Change) -> str:
    region = f" in {change.region}" if change.region not in ("", DEFAULT_REGION) else ""
    return template.format(
        it=f"the {change.noun} `{change.name}`{region}",
        other=f"the {change.other_noun} `{change.other_name}`",
        setting=_SETTINGS.get(change.noun, "").format(name=change.name),
        name=change.name,
        other_name=change.other_name,
    )


def _join(phrases: Sequence[str]) -> str:
    return phrases[0] if len(phrases) == 1 else f"{', '.join(phrases[:-1])} and {phrases[-1]}"


def _capitalize(text: str) -> str:
    return text[:1].upper() + text[1:]
