"""The live map's widget. It is imported only when needed, because its libraries load slowly."""

from __future__ import annotations

from pathlib import Path

import anywidget
import traitlets


class MapWidget(anywidget.AnyWidget):
    """Displays a frame. The trait that it synchronizes holds the result of `Frame.to_widget_state()`."""

    _esm = Path(__file__).with_name("live_map.js")
    _css = Path(__file__).with_name("live_map.css")
    shown = traitlets.Dict().tag(sync=True)
    kept = traitlets.Dict().tag(sync=True)
    """If set, this earlier frame is displayed instead, until the learner asks for the live one."""
