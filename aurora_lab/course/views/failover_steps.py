"""Turns a failover that the region has recorded into a sentence and a map for each step. It does no I/O."""

from dataclasses import dataclass
from datetime import datetime

from aurora_lab.course.views.map_model import WRITER, LiveState, had_lost_quorum
from aurora_lab.course.views.svg_map import STYLE_ATTRIBUTE, WIDTH, render_svg_map
from aurora_lab.course.views.text_map import format_local_time

Recording = LiveState
"""An item of "failovers" in the live state: "region", "cluster", and the "steps" of `failover_recorder.py`."""

STEP_TEXTS = {
    "requested": ("Request", "asked to step down", "A failover is requested while {name} is the writer."),
    "deleted": (
        "Deletion",
        "to be deleted",
        "The writer {name} is being deleted, so a reader has to take over.",
    ),
    "resized": (
        "Resize",
        "to be resized",
        "The writer {name} is changing its instance class, so a reader takes over first.",
    ),
    "crashed": ("Failure", "failed", "The writer {name} fails, and any connection to it breaks."),
    "unresponsive": ("Failure", "not responding", "The writer {name} has stopped responding."),
    "az-outage": ("Failure", "failed", "The Availability Zone {az} fails, and with it the writer {name}."),
    "named": ("Choice", "chosen", "The request names {name} as the reader to promote."),
    "chosen": ("Choice", "chosen", "Aurora chooses {name}, a reader in promotion tier {tier}."),
    "chosen-and-gone": ("Choice", "chosen", "Aurora chooses {name}."),
    "only-reader": ("Choice", "chosen", "Aurora chooses {name}, the only reader."),
    "best-tier": ("Choice", "chosen", "Aurora chooses {name}, the reader with the lowest promotion tier."),
    "stopped": (
        "No writer",
        "stopped",
        "{name} is stopped, which breaks every connection to it. The cluster has no writer now.",
    ),
    "not-promoted": ("Error", "not promoted", "The promotion of {name} fails."),
    "promoted": (
        "Promotion",
        "promoted",
        "After {outage:.2f} s without a writer, {name} is promoted, on the volume that it already shares.",
    ),
    "repointed": (
        "Endpoint",
        "gets the endpoint",
        "The cluster endpoint keeps its name, and now points to {name}.",
    ),
    "completed": (
        "Available",
        "the new writer",
        "The failover is complete, and the cluster is available again.",
    ),
    "abandoned": (
        "Abandoned",
        "still the writer",
        "No reader could be promoted, so {name} stays the writer.",
    ),
    "connected": (
        "Client",
        "new connection",
        "A client opens a new connection to the cluster endpoint, and reaches {name}.",
    ),
    "misrouted": (
        "Stale DNS",
        "new connection",
        "A client connects to the cluster endpoint, but a cached DNS answer sends it to {name}, now a reader.",
    ),
    "rejoined": ("Restart", "restarted", "The old writer {name} comes back as a reader."),
    "restarted": (
        "Restart",
        "restarted",
        "No reader takes over. After {outage:.2f} s, {name} runs again, and the volume has every confirmed commit.",
    ),
    "last-deleted": (
        "Deletion",
        "the only instance",
        "{name}, the cluster's only instance, is being deleted.",
    ),
    "emptied": (
        "No instance",
        "",
        "The cluster has no instance, so nobody can query it. Its data is still in the volume.",
    ),
    "attached": (
        "New instance",
        "attached",
        "The new instance {name} starts on the same volume, and the cluster endpoint points to it.",
    ),
}
"""For each kind of step: its title, the note in its instance's box, and its sentence."""
OUTAGE_KINDS = ("crashed", "unresponsive", "az-outage", "stopped", "last-deleted")
"""The kinds of steps that begin a writer outage."""
CLIENT_STATES = {
    **dict.fromkeys(OUTAGE_KINDS, ("lost its writer, and can't write", False)),
    **dict.fromkeys(("repointed", "restarted", "attached"), ("can't write until it reconnects", False)),
    "misrouted": ("reached a reader, and can't write", False),
    "connected": ("reconnected to the writer", True),
}
"""What a step means for a program that uses the cluster endpoint, and whether it can write then."""
CLIENT_WITHOUT_QUORUM = ("can't commit without a write quorum", False)
EVENT_NAMES = {"restarted": "restart", "attached": "instance replacement"}
"""What a recording with this kind of step is called. Any other is a failover."""
ENDPOINT_KINDS = frozenset({"repointed", "connected"})
"""The steps in which the map highlights the cluster endpoint, too."""


@dataclass(frozen=True, slots=True)
class FailoverStep:
    title: str
    sentence: str
    seconds: float
    """Since the first step, in real time."""
    region: str
    cluster: LiveState
    """The cluster as it was, with the step's highlights."""

    @property
    def elapsed(self) -> str:
        return f"{self.seconds:.2f} s"

    def render_svg(self, width: int = WIDTH) -> str:
        """Return the step's map. It takes its colors from the element around it."""
        svg = render_svg_map(
            {"region": self.region, "clusters": [self.cluster], "databases": []}, width=width
        )
        return svg.replace(STYLE_ATTRIBUTE, "", 1)


def latest_failover(state: LiveState, cluster: str | None = None) -> Recording | None:
    """Return the latest of the recent failovers of `cluster`, or of any cluster."""
    recordings = [item for item in state.get("failovers", ()) if cluster in (None, item["cluster"])]
    return max(recordings, key=lambda item: item["steps"][0]["at"], default=None)


def name_event(recording: Recording) -> str:
    return next(
        (EVENT_NAMES[step["kind"]] for step in recording["steps"] if step["kind"] in EVENT_NAMES), "failover"
    )


def format_failover_title(recording: Recording) -> str:
    began = format_local_time(recording["steps"][0]["at"])
    return f"{name_event(recording)} of {recording['cluster']} at {began}"


def describe_steps(recording: Recording) -> list[FailoverStep]:
    """Return exactly one `FailoverStep` for each recorded step."""
    first = recording["steps"][0]
    steps = []
    outage_start = 0.0
    client = ("can write", True)
    failed_zones: list[str] = []
    for step in recording["steps"]:
        cluster = step["cluster"]
        seconds = (datetime.fromisoformat(step["at"]) - datetime.fromisoformat(first["at"])).total_seconds()
        # The target may have been deleted meanwhile.
        subject: LiveState = next(
            (item for item in cluster["instances"] if item["id"] == step["instance"]), {}
        )
        kind = _refine_kind(step, subject)
        if kind in OUTAGE_KINDS:
            outage_start = seconds
        if kind in ("az-outage", "rejoined"):
            failed_zones = [subject["az"]] if kind == "az-outage" else []
        client = CLIENT_STATES.get(kind, client)
        title, note, sentence = STEP_TEXTS[kind]
        sentence = sentence.format(
            name=step["instance"],
            az=subject.get("az"),
            tier=subject.get("tier"),
            outage=seconds - outage_start,
        )
        # As on the live map, equal promotion tiers are left out.
        tiers = {} if len({item.get("tier") for item in cluster["instances"]}) > 1 else {"tier": None}
        highlighted = {
            **cluster,
            "instances": [
                {
                    **item,
                    **tiers,
                    "note": note if item is subject else "",
                    "is_down": item["az"] in failed_zones,
                }
                for item in cluster["instances"]
            ],
            "failed_zones": failed_zones,
            "highlighted_endpoint": WRITER if kind in ENDPOINT_KINDS else None,
            "client": CLIENT_WITHOUT_QUORUM if had_lost_quorum(cluster) else client,
        }
        steps.append(FailoverStep(title, sentence, seconds, recording["region"], highlighted))
    return steps


def _refine_kind(step: LiveState, subject: LiveState) -> str:
    """Return the step's key in STEP_TEXTS, as specific as the recorded state allows."""
    kind: str = step["kind"]
    if kind == "connected" and subject.get("role") != WRITER:
        return "misrouted"
    if kind == "chosen" and not subject:
        return "chosen-and-gone"
    if kind == "chosen":
        others = [
            item for item in step["cluster"]["instances"] if item["role"] != WRITER and item is not subject
        ]
        if all(item["tier"] > subject["tier"] for item in others):
            return "best-tier" if others else "only-reader"
    return kind
