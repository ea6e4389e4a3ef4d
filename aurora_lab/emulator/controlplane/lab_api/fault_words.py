"""Deliberate faults as people request them, on the command line or in a notebook; `faults.py` causes them."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final

DEFAULT_ACTIONS: Final[Mapping[str, str]] = MappingProxyType(
    {
        "storage-node": "kill",
        "az": "kill",
        "instance": "kill",
        "network": "cut",
        "region": "kill",
        "dns": "keep",
    }
)
"""The kinds of faults, and the default action of each."""
ACTIONS: Final[Mapping[str, str]] = MappingProxyType(
    {
        "kill": "has been killed",
        "pause": "hangs",
        "cut": "is cut off",
        "destroy": "has lost its copy of the log",
        "keep": "keeps its old answers",
        "undo": "is back",
    }
)
"""The possible actions, and the state that results from each."""
_NAMES = {
    "az": "AZ",
    "storage-node": "Storage node",
    "instance": "Instance",
    "region": "Region",
    "network": "Region",
    "dns": "The DNS of",
}


def asked(kind: str, name: str, action: str | None, cluster: str | None) -> dict[str, Any]:
    """The request body for the call `fault`."""
    body = {"kind": kind, "name": name, "action": action or DEFAULT_ACTIONS[kind]}
    return body if cluster is None else {**body, "cluster": cluster}


def sentence(done: Mapping[str, Any]) -> str:
    """The region's answer, in words."""
    return f"{_NAMES[done['kind']]} {done['name']} {ACTIONS[done['action']]}."
