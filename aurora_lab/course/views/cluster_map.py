"""Renders one response of `GET /_lab/live` as a map, both as a picture and as text. It does no I/O."""

from dataclasses import dataclass

from aurora_lab.common.html_text import markup
from aurora_lab.course.display.cards import MimeBundle
from aurora_lab.course.views import text_map
from aurora_lab.course.views.drawing import html_image
from aurora_lab.course.views.failover_steps import (
    Recording,
    describe_steps,
    format_failover_title,
    latest_failover,
)
from aurora_lab.course.views.map_model import LiveState
from aurora_lab.course.views.svg_map import WIDTH, render_svg_map, render_svg_volume


@dataclass(frozen=True, slots=True)
class ClusterMap:
    """A rendered map. Jupyter shows the picture, and a terminal shows the text."""

    svg: str
    text: str
    recent_activity: tuple[tuple[str, str], ...] = ()
    """(heading, text) sections that a notebook collapses below the picture."""
    failover: Recording | None = None
    """The failover that has just happened. The widget steps through it, and a static map lists its sentences."""

    def __repr__(self) -> str:
        return self.text

    def mime_bundle(self) -> MimeBundle:
        """Return the text and HTML forms by MIME type, as a notebook stores them."""
        html = html_image(self.svg, WIDTH, f"cluster map: {self.text}")
        for title, lines in self.recent_activity:
            html += markup(t"<details><summary>{title}</summary><pre>{lines}</pre></details>")
        if self.failover:
            title = format_failover_title(self.failover)
            steps = "".join(markup(t"<li>{step.sentence}</li>") for step in describe_steps(self.failover))
            html += markup(t"<details><summary>Steps of the {title}</summary><ol>{steps:safe}</ol></details>")
        return {"text/plain": self.text, "text/html": html}

    def _repr_mimebundle_(self, **_: object) -> MimeBundle:
        return self.mime_bundle()


def render_volume(volume: LiveState, *caption: str) -> ClusterMap:
    """Render only a map's storage part, above the lines of a caption."""
    return ClusterMap(
        render_svg_volume(volume, caption), "\n".join([*text_map.volume_lines(volume), *caption])
    )


def render_map(state: LiveState, cluster: str | None = None, width: int = WIDTH) -> ClusterMap:
    """Render the map of one cluster, or of all, `width` pixels wide."""
    return ClusterMap(
        render_svg_map(state, cluster, width),
        text_map.render_text_map(state, cluster),
        tuple((title, "\n".join(lines)) for title, lines in text_map.recent_activity(state)),
        latest_failover(state, cluster),
    )
