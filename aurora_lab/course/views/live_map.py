"""A notebook's live map, which a background thread of the kernel keeps up to date.

The thread polls the region and sends only changes, so the map updates while a cell runs. Only a
kernel's newest map is live. Once another cell starts, the widget keeps the state that the text next to it describes,
and offers the live state with a button. Without widgets, the map is a static picture.
"""

import atexit
import os
import threading
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from time import monotonic
from typing import Any

from aurora_lab.course.display.output import ipython_shell
from aurora_lab.course.views.cluster_map import ClusterMap, render_map
from aurora_lab.course.views.failover_player import player_state
from aurora_lab.course.views.map_frames import STOPPED, Frame, FrameSequence
from aurora_lab.course.views.map_model import LiveState, select_databases
from aurora_lab.emulator.client.client import RegionError
lazy from aurora_lab.course.views.map_widget import MapWidget

POLL_SECONDS = 0.25
IDLE_POLL_SECONDS = 4.0
"""Also for a collapsed map, which still polls because a busy kernel may not learn that it has been expanded."""
IDLE_AFTER_SECONDS = 60.0
MAX_FAILED_UPDATES = 8
"""How many updates in a row may fail before the map stops."""
MAP_MODE_ENV_VAR = "AURORA_LAB_MAP"
"""If set to `still`, maps are static. Used while notebooks are built or graded."""
SUPERSEDED_REASON = "a newer map is live"
FetchState = Callable[[], LiveState]
"""Fetches the region's live state. Raises RegionError."""


class MapUpdater(threading.Thread):
    """Polls the region until stopped, and shows each new frame."""

    def __init__(self, fetch_state: FetchState, frames: FrameSequence, show: Callable[[Frame], None]) -> None:
        super().__init__(name="aurora-lab live map", daemon=True)
        self._fetch_state = fetch_state
        self._frames = frames
        self._show = show
        self._stop_event = threading.Event()
        self._lock = threading.Lock()
        self.is_collapsed = False
        self.active_at = monotonic()
        """When a cell last started, or the map last reported a change."""

    def run(self) -> None:
        """Poll until stopped.

        A lasting error stops the map with a message, because a traceback would appear under an unrelated cell.
        """
        failures = 0
        polled_at = monotonic()
        while not self._stop_event.wait(POLL_SECONDS):
            now = monotonic()
            is_idle = self.is_collapsed or now - self.active_at > IDLE_AFTER_SECONDS
            if is_idle and now - polled_at < IDLE_POLL_SECONDS:
                continue
            polled_at = now
            try:
                self._poll_once()
            except Exception as error:
                failures += 1
                if failures >= MAX_FAILED_UPDATES:
                    with suppress(Exception):
                        self.stop(f"an update failed ({type(error).__name__}: {error})")
            else:
                failures = 0

    def stop(self, reason: str = "") -> None:
        """Stop updating. If `reason` is given, send a last frame that shows it to the learner."""
        with self._lock:
            if not self._stop_event.is_set():
                self._stop_event.set()
                if reason:
                    self._show(self._frames.freeze(_now(), reason))

    def _poll_once(self) -> None:
        try:
            state: LiveState | None = self._fetch_state()
        except RegionError:
            state = None
        before = self._frames.last
        with self._lock:
            if not self._stop_event.is_set() and (frame := self._frames.advance(state, _now())) is not before:
                self._show(frame)
                if frame.recent_changes != before.recent_changes:
                    self.active_at = monotonic()


class LiveMap:
    """A rendered map that starts updating when a notebook displays it. A terminal shows it as text."""

    def __init__(self, rendered: ClusterMap, has_resources: bool, create_widget: Callable[[], Any]) -> None:
        self._rendered = rendered
        self.has_resources = has_resources
        """Whether the region has the requested cluster or, if none was requested, any."""
        self._create_widget = create_widget
        self._widget: Any = None

    @property
    def svg(self) -> str:
        return self._rendered.svg

    @property
    def text(self) -> str:
        return self._rendered.text

    def __repr__(self) -> str:
        return self._rendered.text

    def _repr_mimebundle_(self, **_: object) -> dict[str, Any]:
        bundle: dict[str, Any] = dict(self._rendered.mime_bundle())
        if self._widget is None:
            self._widget = self._create_widget()
        if self._widget is not None:
            data, _metadata = self._widget._repr_mimebundle_()
            # Keep the map's text/plain form, because the widget's text/plain form is only its repr.
            bundle |= {kind: value for kind, value in data.items() if kind != "text/plain"}
        return bundle


class LiveMapManager:
    """Creates a kernel's maps, and keeps only the newest one live."""

    def __init__(self, fetch_state: FetchState) -> None:
        self._fetch_state = fetch_state
        self._updater: MapUpdater | None = None
        self._newest_widget: Any = None

    def keep_newest_map(self, *_: object) -> None:
        """Make the newest map keep its current state, unless it already keeps one. Call this before each cell."""
        if self._updater is not None:
            self._updater.active_at = monotonic()
        if (widget := self._newest_widget) is not None and not widget.kept:
            widget.kept = {
                **widget.shown,
                "state": STOPPED,
                "note": f"The region as it was at {_now():%H:%M:%S}.",
            }

    def create_map(self, cluster: str | None = None) -> LiveMap:
        """Return a map of one cluster, or of all. Raises RegionError."""
        state = self._fetch_state()
        rendered = render_map(state, cluster)
        return LiveMap(
            rendered,
            bool(select_databases(state, cluster)),
            lambda: self._start_widget(state, cluster, rendered),
        )

    def _start_widget(self, state: LiveState, cluster: str | None, rendered: ClusterMap) -> Any:
        """Create the widget and start updating it. Return None if widgets can't be shown."""
        if not can_show_widgets():
            return None
        frames = FrameSequence(state, cluster, rendered)
        widget = MapWidget(shown=frames.last.to_widget_state(), failover=player_state(rendered.failover))

        def show(frame: Frame) -> None:
            data = frame.to_widget_state()
            if data != widget.shown:
                widget.shown = data
            player = player_state(frame.rendered.failover, widget.failover.get("version", ""))
            if player.get("version") != widget.failover.get("version"):
                widget.failover = player

        previous, self._updater = self._updater, MapUpdater(self._fetch_state, frames, show)
        if previous is not None:
            atexit.unregister(previous.stop)
            previous.stop(SUPERSEDED_REASON)
        updater = self._updater
        widget.observe(lambda change: setattr(updater, "is_collapsed", change.new), "is_collapsed")
        atexit.register(self._updater.stop)
        self._updater.start()
        self._newest_widget = widget
        return widget


def can_show_widgets() -> bool:
    """Return whether this process is a notebook's kernel, and live maps aren't turned off."""
    return (
        getattr(ipython_shell(), "kernel", None) is not None and os.environ.get(MAP_MODE_ENV_VAR) != "still"
    )


def _now() -> datetime:
    return datetime.now().astimezone()
