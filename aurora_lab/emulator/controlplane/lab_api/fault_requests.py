"""Builds fault requests and formats their results, for the CLI and notebooks. `faults.py` injects them."""

from collections.abc import Mapping
from typing import Any, Final

from aurora_lab.common.type_aliases import Document

DEFAULT_ACTIONS: Final[Mapping[str, str]] = frozendict(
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
ACTION_DESCRIPTIONS: Final[Mapping[str, str]] = frozendict(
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
_KIND_LABELS = {
    "az": "AZ",
    "storage-node": "Storage node",
    "instance": "Instance",
    "region": "Region",
    "network": "Region",
    "dns": "The DNS of",
}


def build_fault_request(kind: str, name: str, action: str | None, cluster: str | None) -> Document:
    """Return the request body for `POST /_lab/fault`."""
    body = {"kind": kind, "name": name, "action": action or DEFAULT_ACTIONS[kind]}
    return body if cluster is None else {**body, "cluster": cluster}


def format_fault_result(response: Mapping[str, Any]) -> str:
    """Return a sentence that describes the response to a fault request."""
    is_outage = response["kind"] in ("az", "region") and response["action"] == "kill"
    state = "is down" if is_outage else ACTION_DESCRIPTIONS[response["action"]]
    return f"{_KIND_LABELS[response['kind']]} {response['name']} {state}."
