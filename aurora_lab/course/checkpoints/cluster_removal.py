"""Removes what a lesson has made, and nothing else, so that it can start over."""

from dataclasses import dataclass

from aurora_lab.common.changes import Preview
from aurora_lab.common.home import Home
from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.course.display.cards import CardRow
from aurora_lab.course.display.outage_advice import fetch_faults
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.lesson_names import LessonNames, taken_card
from aurora_lab.course.kernel.rerun import messages
from aurora_lab.course.kernel.rerun.savepoint_client import REQUEST_TIMEOUT_SECONDS
from aurora_lab.course.kernel.resource_phrases import list_resources
from aurora_lab.course.places import CourseError
from aurora_lab.course.records.run_journal import write_journal
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.lab_api.fault_requests import build_fault_request, format_fault_result


@dataclass(frozen=True, slots=True)
class Removal:
    lesson: Lesson
    preview: Preview

    def names(self) -> list[str]:
        return list(dict.fromkeys(change.name for change in self.preview.changes))

    def describe(self) -> list[CardRow]:
        """Return rows for a card or a terminal."""
        preview = self.preview
        rows = [
            (
                "Deletes",
                f"{list_resources(preview.changes)}, with all data, even rows that you added.",
            )
        ]
        if preview.losses:
            rows.append(
                (
                    "Also undoes",
                    f"{messages.list_losses(preview.losses)}. That was done outside the lesson's cells.",
                )
            )
        return [*rows, *(("Keeps", messages.explain_kept(item)) for item in preview.kept)]


def plan_lesson_removal(home: Home, lesson: Lesson) -> Removal:
    """Plan the removal of a lesson's resources. Raise CourseError if starting over would affect another owner's."""
    names = LessonNames(home, lesson)
    try:
        if taken := names.claim():
            card = taken_card(lesson.id, taken)
            raise CourseError(" ".join([card.title, *(f"{label}: {text}" for label, text in card.rows)]))
        preview = Preview.from_json(names.request("preview-removal", REQUEST_TIMEOUT_SECONDS))
    except client.RegionError as error:
        raise CourseError(f"The region's resources could not be listed ({error}).") from error
    if preview.obstacles:
        raise CourseError(
            f"Lesson {lesson.id} can't start over, and nothing was changed. {messages.explain_refusal(preview)} "
            "Change that in a terminal or the console, and try again."
        )
    return Removal(lesson, preview)


def remove_clusters(home: Home, removal: Removal, report: LineWriter) -> None:
    """Raises CourseError."""
    write_journal(home, removal.lesson.id, [])
    if names := removal.names():
        report(f"Removing {', '.join(names)} ...")
        try:
            LessonNames(home, removal.lesson).request(
                "remove", REQUEST_TIMEOUT_SECONDS, accepted=list(removal.preview.changes)
            )
        except client.RegionError as error:
            raise CourseError(f"The lesson's resources could not be removed. {error}") from error
    _end_outages(home, report)


def _end_outages(home: Home, report: LineWriter) -> None:
    """End the outages that would stall the setup. Several exercises leave an outage behind."""
    for fault in fetch_faults(home):
        if "cluster" in fault:  # The lesson's clusters are gone, so this is somebody else's.
            continue
        target = Home(home.folder)
        target.region = fault.get("region", "")
        request = build_fault_request(fault["kind"], fault["name"], "undo", None)
        try:
            report(format_fault_result(client.call_lab_api(target, "fault", request)))
        except client.RegionError as error:
            raise CourseError(f"The outage of {fault['name']} could not be ended ({error}).") from error
