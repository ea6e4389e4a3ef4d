"""Turns the region's successive states into the frames of a live map. It does no I/O."""

from dataclasses import dataclass, replace
from datetime import datetime

from aurora_lab.course.views.cluster_map import ClusterMap, render_map
from aurora_lab.course.views.map_changes import describe_changes
from aurora_lab.course.views.map_model import LiveState, select_databases

LIVE = "live"
UNREACHABLE = "unreachable"
STOPPED = "still"
MAX_CHANGE_LINES = 3
"""How many lines of recent changes a frame keeps. One wouldn't do, because a failover causes several changes within a
second.
"""

_LIVE_STATUS_LINE = "This map is live."


@dataclass(frozen=True, slots=True)
class Frame:
    """The map at one point in time."""

    region_state: LiveState
    """The region's last response."""
    rendered: ClusterMap
    state: str
    """LIVE, UNREACHABLE (the region doesn't respond) or STOPPED (the map is no longer updated)."""
    status_line: str
    """Tells the learner whether the map is current."""
    recent_changes: tuple[str, ...] = ()
    """The latest changes, each with its time; the newest last."""

    def to_widget_state(self) -> dict[str, str | list[str] | list[list[str]]]:
        """Return the frame as JSON values for the notebook's front end."""
        return {
            "svg": self.rendered.svg,
            "words": self.rendered.text,
            "state": self.state,
            "note": self.status_line,
            "changes": list(self.recent_changes),
            "activity": [[title, lines] for title, lines in self.rendered.recent_activity],
        }


class FrameSequence:
    """Produces one map's successive frames. `cluster` is the cluster to show, or None for all."""

    def __init__(
        self, state: LiveState, cluster: str | None = None, rendered: ClusterMap | None = None
    ) -> None:
        self._cluster = cluster
        self.last = Frame(state, rendered or render_map(state, cluster), LIVE, _LIVE_STATUS_LINE)

    def advance(self, state: LiveState | None, now: datetime) -> Frame:
        """Return the frame for a new state of the region, which is None if the region didn't respond."""
        last = self.last
        if state is None:
            if last.state != UNREACHABLE:
                status_line = (
                    f"The lab hasn't responded since {_format_time(now)}. The map shows its last known state. "
                    "`aurora-lab start` starts the region."
                )
                self.last = replace(
                    last,
                    state=UNREACHABLE,
                    status_line=status_line,
                    recent_changes=self._append_changes(now, ["The lab isn't responding."]),
                )
        elif state != last.region_state or last.state != LIVE:
            before, after = (select_databases(item, self._cluster) for item in (last.region_state, state))
            descriptions = describe_changes(before, after)
            if len(after) < len(before):
                self.last = replace(last, recent_changes=())  # They may be about what is gone or undone.
            if last.region_state.get("undone_lesson") and not state.get("undone_lesson"):
                descriptions = ["The databases are back to where they were before the cell's last run."]
            if last.state == UNREACHABLE:
                descriptions.insert(0, "The lab is responding again.")
            rendered = render_map(state, self._cluster)
            self.last = Frame(
                state, rendered, LIVE, _LIVE_STATUS_LINE, self._append_changes(now, descriptions)
            )
        return self.last

    def _append_changes(self, now: datetime, descriptions: list[str]) -> tuple[str, ...]:
        lines = (
            (*self.last.recent_changes, f"{_format_time(now)} {' '.join(descriptions)}")
            if descriptions
            else self.last.recent_changes
        )
        return lines[-MAX_CHANGE_LINES:]

    def freeze(self, now: datetime, reason: str) -> Frame:
        """Return the final frame, which shows `reason` (a clause) as the cause for stopping."""
        self.last = replace(
            self.last, state=STOPPED, status_line=f"This map stopped at {_format_time(now)}: {reason}."
        )
        return self.last


def _format_time(now: datetime) -> str:
    return now.strftime("%H:%M:%S")
