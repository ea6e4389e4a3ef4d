"""Writes and parses the events that only the lab has, and that checks read.

DescribeEvents gives an event no id, as on AWS, so its message is its data. Stored regions have these messages: treat
them as a stored format, and don't reword them.
"""

import re
from datetime import datetime
from typing import NamedTuple

from aurora_lab.common.type_aliases import Document

KEY_LOST = "has lost its KMS key"
NO_READ_QUORUM = "The cluster volume has no read quorum"
ZONE_EVENT = re.compile(r"AZ (?P<zone>\S+) (is (?P<state>out|back)|wasn't down)\b")
NODE_EVENT = re.compile(
    r"Storage node (?P<node>..) has been (?P<change>killed|paused|cut|destroyed|brought back|rebuilt)\b"
    r"( from (?P<source>\w+))?"
)


class ZoneEvent(NamedTuple):
    """An AZ went down, or came back."""

    at: datetime
    zone: str
    is_down: bool


class NodeEvent(NamedTuple):
    """A storage node went down, or came back."""

    at: datetime
    node: str
    change: str
    """One of the words in NODE_EVENT."""
    source: str | None
    """The node from which this one was rebuilt."""

    @property
    def is_down(self) -> bool:
        return self.change not in ("brought back", "rebuilt")


def parse_fault_event(event: Document) -> ZoneEvent | NodeEvent | None:
    """Return what an RDS event says about an AZ or a storage node."""
    if match := ZONE_EVENT.match(event["Message"]):
        return ZoneEvent(event["Date"], match["zone"], match["state"] == "out")
    if match := NODE_EVENT.match(event["Message"]):
        return NodeEvent(event["Date"], match["node"], match["change"], match["source"])
    return None


def format_zone_event(zone: str, fault_state: str | None, *, was_down: bool = True) -> str:
    if not (fault_state or was_down):  # The undo has still ended the faults of single nodes there.
        return f"AZ {zone} wasn't down, and all of its storage nodes are up now."
    return f"AZ {zone} is out ({fault_state})." if fault_state else f"AZ {zone} is back."


def format_node_event(node: str, fault_state: str | None) -> str:
    return f"Storage node {node} has been {fault_state or 'brought back'}."


def format_rebuild_event(node: str, source: str) -> str:
    return f"Storage node {node} has been rebuilt from {source}."
