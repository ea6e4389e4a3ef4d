"""The live map's widget. It is imported only when needed, because its libraries load slowly."""

from pathlib import Path

import anywidget
import traitlets

from aurora_lab.course.views.drawing import THEME_CSS
from aurora_lab.course.views.failover_player import PLAYER_CSS_FILE

CSS_FILES = (Path(__file__).with_name("live_map.css"), PLAYER_CSS_FILE)


class MapWidget(anywidget.AnyWidget):
    """Displays a frame. The trait that it synchronizes holds the result of `Frame.to_widget_state()`."""

    _esm = Path(__file__).with_name("live_map.js")
    _css = (
        "".join(path.read_text(encoding="utf-8") for path in CSS_FILES)
        + f".aurora-lab-map-all{{{THEME_CSS}}}"
    )
    shown = traitlets.Dict().tag(sync=True)
    kept = traitlets.Dict().tag(sync=True)
    """If set, this earlier frame is displayed instead, until the learner asks for the live one."""
    is_collapsed = traitlets.Bool(default_value=False).tag(sync=True)
    """Set by the front end while the map beside the notebook stands in for this one."""
    failover = traitlets.Dict().tag(sync=True)
    """The result of `player_state()`. It is large and rarely changes, so it isn't part of each frame."""
