"""The live map of a notebook: a picture that a thread of the kernel keeps up to date.

The thread asks the region four times a second, and sends only changes; so the map is updated while a cell
runs. Only the newest map of a kernel is live. Without widgets, the picture stays as it was drawn.
"""

from __future__ import annotations

import atexit
import os
import sys
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from aurora_lab.course.views.picture import ClusterMap, chosen, draw
from aurora_lab.course.views.words import Status, changes
from aurora_lab.emulator.client.client import RegionError

LOOK_SECONDS = 0.25
VARIABLE = "AURORA_LAB_MAP"
"""With the value `still`, maps are only drawn, for notebooks that are built or graded."""
NEWER = "a newer map is live"
Look = Callable[[], Status]
"""Asks the region. Raises RegionError."""


class Follower(threading.Thread):
    """Asks the region until it is told to end, and shows each new frame."""

    def __init__(self, look: Look, frames: Frames, show: Callable[[Frame], None]) -> None:
        super().__init__(name="aurora-lab live map", daemon=True)
        self._look, self._frames, self._show = look, frames, show
        self._ended = threading.Event()
        self._lock = threading.Lock()

    def run(self) -> None:
        """Ask repeatedly. An error ends the map with a sentence: a traceback would appear in some cell."""
        while not self._ended.wait(LOOK_SECONDS):
            try:
                self._step()
            except Exception as error:
                with suppress(Exception):
                    self.end(f"it could not go on ({type(error).__name__}: {error})")

    def end(self, why: str = "") -> None:
        """Stop the updates. `why`: a clause for the learner; without it, nothing more is sent."""
        with self._lock:
            if not self._ended.is_set():
                self._ended.set()
                if why:
                    self._show(self._frames.stand_still(_now(), why))

    def _step(self) -> None:
        try:
            seen: Status | None = self._look()
        except RegionError:
            seen = None
        before = self._frames.last
        with self._lock:
            if not self._ended.is_set() and (frame := self._frames.after(seen, _now())) is not before:
                self._show(frame)


class LiveMap:
    """A drawn map, which is updated once a notebook shows it. A terminal shows its lines."""

    def __init__(self, drawn: ClusterMap, found: bool, begin: Callable[[], Any]) -> None:
        self._drawn = drawn
        self.found = found
        """Whether the region has the requested cluster or, if none was requested, any."""
        self._begin = begin
        self._widget: Any = None

    @property
    def svg(self) -> str:
        return self._drawn.svg

    @property
    def text(self) -> str:
        return self._drawn.text

    def __repr__(self) -> str:
        return self._drawn.text

    def _repr_mimebundle_(self, **_: object) -> dict[str, Any] | tuple[dict[str, Any], dict[str, Any]]:
        bundle: dict[str, Any] = dict(self._drawn.bundle())
        if self._widget is None:
            self._widget = self._begin()
        if self._widget is not None:
            shown = self._widget._repr_mimebundle_()
            data: Mapping[str, Any] = shown[0] if isinstance(shown, tuple) else shown or {}
            # The widget's own text is useless.
            bundle |= {kind: value for kind, value in data.items() if kind != "text/plain"}
            if isinstance(shown, tuple):
                # Google Colab only shows a widget with this metadata.
                return bundle, dict(shown[1])
        return bundle


class LiveMaps:
    """The maps of one kernel. Only the newest is live."""

    def __init__(self, look: Look) -> None:
        self._look = look
        self._follower: Follower | None = None

    def map(self, cluster: str | None = None) -> LiveMap:
        """A map of one cluster, or of all. Raises RegionError."""
        seen = self._look()
        drawn = draw(seen, cluster)
        return LiveMap(drawn, any(chosen(seen, cluster)), lambda: self._begin(seen, cluster, drawn))

    def _begin(self, seen: Status, cluster: str | None, drawn: ClusterMap) -> Any:
        """Make the widget, and follow the region; None if the widget wouldn't be shown."""
        if not shows_widgets():
            return None
        from aurora_lab.course.views.map_widget import MapWidget  # noqa: PLC0415 - takes its time

        frames = Frames(seen, cluster, drawn)
        widget = MapWidget(shown=frames.last.plain())

        def show(frame: Frame) -> None:
            plain = frame.plain()
            if plain != widget.shown:
                widget.shown = plain

        former, self._follower = self._follower, Follower(self._look, frames, show)
        if former is not None:
            atexit.unregister(former.end)
            former.end(NEWER)
        atexit.register(self._follower.end)
        self._follower.start()
        return widget


def shows_widgets() -> bool:
    """Whether this process is a notebook's kernel, and live maps aren't turned off."""
    ipython = sys.modules.get("IPython")
    shell = None if ipython is None else ipython.get_ipython()
    return getattr(shell, "kernel", None) is not None and os.environ.get(VARIABLE) != "still"


def _now() -> datetime:
    return datetime.now().astimezone()


# Turns the region's states into a live map's frames: the map, the changes, and its state. Pure.

LIVE, AWAY, STILL = "live", "away", "still"
KEPT = 3
"""Lines about changes: a failover has several within a second."""


@dataclass(frozen=True, slots=True)
class Frame:
    """The map at one moment."""

    seen: Status
    """The last answer of the region."""
    drawn: ClusterMap
    state: str
    """`live`; `away`: the region doesn't answer; `still`: the map is no longer updated."""
    note: str
    """A sentence about the map's time."""
    said: tuple[str, ...] = ()
    """The latest changes, each with its time; the newest last."""

    def plain(self) -> dict[str, str | list[str] | list[list[str]]]:
        """The frame for a notebook's front end."""
        return {
            "svg": self.drawn.svg,
            "words": self.drawn.text,
            "state": self.state,
            "note": self.note,
            "said": list(self.said),
            "lately": [[title, lines] for title, lines in self.drawn.lately],
        }


class Frames:
    """One map's successive frames. `cluster`: the cluster that it shows, or None for all."""

    def __init__(self, seen: Status, cluster: str | None = None, drawn: ClusterMap | None = None) -> None:
        self._cluster = cluster
        self.last = Frame(seen, drawn or draw(seen, cluster), LIVE, _LIVE)

    def after(self, seen: Status | None, now: datetime) -> Frame:
        """The next frame. `seen`: None if the region didn't answer."""
        last = self.last
        if seen is None:
            if last.state != AWAY:
                note = (
                    f"The region hasn't answered since {_clock(now)}. The map shows what was seen last; "
                    "`aurora-lab start` starts it."
                )
                self.last = replace(
                    last, state=AWAY, note=note, said=self._told(now, ["the region does not answer"])
                )
        elif seen != last.seen or last.state != LIVE:
            said = changes(chosen(last.seen, self._cluster), chosen(seen, self._cluster))
            if last.state == AWAY:
                said.insert(0, "the region answers again")
            drawn = draw(seen, self._cluster)
            self.last = Frame(seen, drawn, LIVE, _LIVE, self._told(now, said))
        return self.last

    def _told(self, now: datetime, said: list[str]) -> tuple[str, ...]:
        told = (*self.last.said, f"{_clock(now)} {'; '.join(said)}.") if said else self.last.said
        return told[-KEPT:]

    def stand_still(self, now: datetime, why: str) -> Frame:
        """The last frame, which is no longer updated. `why`: the reason, as a clause."""
        self.last = replace(self.last, state=STILL, note=f"This map stopped at {_clock(now)}: {why}.")
        return self.last


_LIVE = "This map is live."


def _clock(now: datetime) -> str:
    return now.strftime("%H:%M:%S")
