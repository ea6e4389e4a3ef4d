"""The widget of the live map. Only imported to show one, because its libraries load slowly."""

from __future__ import annotations

from pathlib import Path

import anywidget
import traitlets


class MapWidget(anywidget.AnyWidget):
    """`shown` is `Frame.plain()`."""

    _esm = Path(__file__).with_name("live_map.js")
    _css = Path(__file__).with_name("live_map.css")
    shown = traitlets.Dict().tag(sync=True)
