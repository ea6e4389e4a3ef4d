"""Fetches what a learner's map shows: the lesson's databases first, without what the course hasn't taught yet."""

from collections import Counter

from aurora_lab.common.home import Home
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.views.map_model import READER, WRITER, LiveState
from aurora_lab.emulator.client import client

FETCH_TIMEOUT_SECONDS = 10.0
"""Generous, because after a gap between polls the region measures before it responds. On a busy machine, one short
timeout would therefore cause the next.
"""
STORAGE_LESSON = "04"
NETWORK_LESSON = "20"
"""This lesson's map doesn't name the missing inbound rule, because that is the answer to an exercise."""
READER_ENDPOINT_EXERCISE = "00.5"
"""It asks where the reader endpoint points, so its lesson's map has that endpoint only after the first try."""
CONNECTIONS_EXERCISE = "14.1"
"""It asks how many connections go to the reader, so its lesson's map counts them only after the first try."""
LOG_POSITIONS_EXERCISE = "04.4"
"""It asks how much of the log is durable."""
RECOVERY_EXERCISE = "04.11"
"""It asks what a new writer needs, so until then the map doesn't say what the read quorum is for."""
SCALE_IN_EXERCISE = "07.7"
"""It asks which setting blocks a scale-in: the minimum, which is 0 in the exercises before it."""
DATABASE_KINDS = ("clusters", "databases")
ALL_KINDS = (*DATABASE_KINDS, "resources")


def fetch_map_state(home: Home, lesson: str = "", *, log_positions: bool | None = None) -> LiveState:
    """Return the live state of the home's AWS Region. Raise RegionError.

    From other Regions, it has the lesson's databases and the members of global databases. By default, log positions
    (VCL, VDL and SCL) and intact quorums are left out until the learner has begun the lesson that explains them, and
    where two databases of one owner need the room.
    """
    state = client.fetch_live_state(home, FETCH_TIMEOUT_SECONDS)
    for name in state.get("regions", ()):
        if name != state["region"]:
            other_home = Home(home.folder)
            other_home.region = name
            other = client.fetch_live_state(other_home, FETCH_TIMEOUT_SECONDS)
            for kind in DATABASE_KINDS:
                state[kind] += [item for item in other[kind] if "global" in item or _is_lessons(item, lesson)]
            state["resources"] += [item for item in other["resources"] if _is_lessons(item, lesson)]
            state["failovers"] += other["failovers"]
    if undone_lesson := state.get("undone_lesson"):
        # A rollback kills, deletes and restarts them, which would look like an outage.
        for kind in ALL_KINDS:
            state[kind] = [item for item in state[kind] if item.get("owner") not in (undone_lesson, None)]
    _mark_cut_off_secondaries(state["clusters"])
    if lesson.isdecimal():
        names = [item["id"] for item in state["clusters"] if not _is_other_lessons(item, lesson)]
        state["failovers"] = [item for item in state["failovers"] if item["cluster"] in names]
    if log_positions is None and lesson == STORAGE_LESSON:
        log_positions = True
    has_begun = log_positions is None and _has_begun(home, STORAGE_LESSON)
    owners = Counter(item.get("owner") for kind in DATABASE_KINDS for item in state.get(kind, ()))
    for kind in DATABASE_KINDS:
        for item in state.get(kind, ()):
            item["is_lessons"] = _is_lessons(item, lesson)
            _hide_details(item, log_positions or (has_begun and owners[item.get("owner")] == 1))
            if item["is_lessons"]:
                _hide_answers(item, home, lesson)
    return state


def without_other_lessons(state: LiveState, lesson: str) -> LiveState:
    """Return the state with only this lesson's databases and the user's, who may have made one for the lesson."""
    if not lesson:
        return state
    kept = {kind: [item for item in state[kind] if not _is_other_lessons(item, lesson)] for kind in ALL_KINDS}
    omitted = {item["owner"] for kind in DATABASE_KINDS for item in state[kind] if item not in kept[kind]}
    return {**state, **kept, "lesson": lesson, "omitted_lessons": sorted(omitted)}


def _is_lessons(database: LiveState, lesson: str) -> bool:
    return bool(lesson) and database.get("owner") == lesson


def _is_other_lessons(database: LiveState, lesson: str) -> bool:
    return str(database.get("owner")).isdecimal() and not _is_lessons(database, lesson)


def _mark_cut_off_secondaries(clusters: list[Document]) -> None:
    """Also hide the lag of a secondary's or a replica's readers. It is behind their own storage, not the source."""
    members = [item for item in clusters if "global" in item]
    lost = {
        item["global"]["id"]
        for item in members
        if item["global"]["is_primary"] and item.get("is_region_down")
    }
    for item in clusters:
        if item.get("replica_of"):
            for instance in item["instances"]:
                instance["lag_ms"] = None
    for item in members:
        if item["global"]["id"] in lost and not item.get("is_region_down"):
            item["problem"] = (
                "The primary's Region is down. Its last changes may be missing in this secondary."
            )
        if not item["global"]["is_primary"]:
            for instance in item["instances"]:
                instance["lag_ms"] = None
                instance["role"] = READER  # An old primary in a Region that is down hasn't been demoted yet.
            item["leads_to"] = {**item["leads_to"], WRITER: []}


def _has_begun(home: Home, lesson: str) -> bool:
    return LessonRecord(home, lesson).has_activity() or any(
        name.startswith(f"{lesson}.") for name in ProgressLog(home).solved_exercises()
    )


def _hide_answers(database: Document, home: Home, lesson: str) -> None:
    def is_untried(exercise: str) -> bool:
        if not exercise.startswith(lesson):
            return False
        return LessonRecord(home, lesson).entry(exercise).keys().isdisjoint({"tries", "passed"})

    database["hides_reader_endpoint"] = is_untried(READER_ENDPOINT_EXERCISE)
    if is_untried(CONNECTIONS_EXERCISE):
        for item in database.get("instances", ()):
            item["note"] = "? connections"
    if volume := database.get("volume"):
        volume["hides_recovery"] = is_untried(RECOVERY_EXERCISE)
        if is_untried(LOG_POSITIONS_EXERCISE):
            volume["vcl"] = None
    if scaling := database.get("auto_scaling"):
        scaling["hides_limits"] = scaling["min"] > 0 and is_untried(SCALE_IN_EXERCISE)


def _hide_details(database: Document, has_log_positions: bool) -> None:
    instances = database.get("instances", [database])
    tiers = {item.get("tier") for item in instances}
    for item in instances:
        # Equal promotion tiers decide nothing.
        if len(tiers) == 1:
            item["tier"] = None
        if item.get("is_blocked") and database["owner"] == NETWORK_LESSON:
            item["problem"] = f"Connections to {item['id']} time out."  # Learners have to find the cause.
    # Nobody can tell the state of a volume in a Region that is down.
    if database.get("is_region_down"):
        database["volume"] = None
    if (volume := database.get("volume")) and not has_log_positions:
        volume.update(vcl=None, vdl=None, nodes=[{**node, "scl": None} for node in volume["nodes"]])
