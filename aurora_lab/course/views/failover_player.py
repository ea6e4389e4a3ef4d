"""Renders a recorded failover as HTML that one steps through: in the live map, on the site, and on a slide.

The steps are a group of radio buttons, and CSS shows the checked one. So the arrow keys and screen readers work without
a script.
"""

from pathlib import Path

from aurora_lab.common.html_text import markup
from aurora_lab.course.views.failover_steps import (
    Recording,
    describe_steps,
    format_failover_title,
    name_event,
)
from aurora_lab.course.views.svg_map import WIDTH

PLAYER_CSS_FILE = Path(__file__).with_suffix(".css")


def render_player(recording: Recording, width: int = WIDTH) -> str:
    """Return the HTML on one line. It needs PLAYER_CSS_FILE, and the variables of `drawing.THEME_CSS`."""
    parts = []
    for number, step in enumerate(describe_steps(recording), start=1):
        parts.append(
            markup(
                t'<label><input type="radio" name="step" aria-label="{number} {step.title}: {step.sentence}"'
                t"{' checked' if number == 1 else ''}>{number} {step.title}</label>"
                t"<div><p><span>{step.elapsed}</span> {step.sentence}</p>"
                t'<div aria-hidden="true">{step.render_svg(width):safe}</div></div>'
            )
        )
    event = name_event(recording)
    # FACTS 4.8
    on_aws = "a failover usually takes up to a minute" if event == "failover" else "this can take minutes"
    # The form separates these radio buttons from others on the page. `method="dialog"` keeps Enter from sending it.
    return (
        '<form class="aurora-lab-failover" method="dialog" autocomplete="off">'
        f'<div role="radiogroup" aria-label="Steps of the {event}">{"".join(parts)}</div>'
        f"<small>Click a step, then use ← and →. These are the lab's times: on AWS, {on_aws}.</small></form>"
    )


def player_state(recording: Recording | None, known_version: str = "", width: int = WIDTH) -> dict[str, str]:
    """Return the player as JSON values for live_map.js. The HTML is left out if the page has this version."""
    if recording is None:
        return {}
    key = f"{recording['cluster']} {recording['steps'][0]['at']}"
    state = {
        "key": key,
        "version": f"{key} {len(recording['steps'])} {width}",
        "title": f"Step through the {format_failover_title(recording)}",
    }
    return state if state["version"] == known_version else {**state, "html": render_player(recording, width)}
