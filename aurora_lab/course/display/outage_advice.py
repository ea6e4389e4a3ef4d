"""Says which outages are still on, and how to end them. They outlast the lesson and the kernel that started them."""

import os
from collections.abc import Collection

from aurora_lab.common.home import APP_ID_VARIABLE, LESSON_APP_ID_PREFIX, Home
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.cards import CardRow
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.models.quorum import AURORA_QUORUM

Fault = tuple[str, str]
"""Its kind and its target's name."""

REQUEST_TIMEOUT_SECONDS = 5.0
DESCRIPTIONS = {
    "region": "The Region {name} is down.",
    "network": "The Region {name} is cut off from the others.",
    "az": "The AZ {name} is down.",
    "storage-node": "The storage node {name} of `{cluster}` is down.",
}


def outage_rows(
    home: Home, clusters: Collection[str] | None = None, intended: Collection[Fault] = (), lesson: str = ""
) -> list[CardRow]:
    """Return a card row for each outage. The wording is neutral, because some exercises need an outage.

    With `clusters`, the storage nodes of other clusters are left out. `intended` has the kind and name of each fault
    that the exercise is known to need. Outages that affect only other lessons than `lesson` are left out. By default,
    it is the one whose cell is running.
    """
    lesson = lesson or os.environ.get(APP_ID_VARIABLE, "").removeprefix(LESSON_APP_ID_PREFIX)
    return [
        ("Outage", _describe_outage(fault, intended))
        for fault in fetch_faults(home)
        if clusters is None or "cluster" not in fault or fault["cluster"] in clusters
        if not lesson or lesson in fault.get("lessons", [lesson])
    ]


def describe_lost_read_quorum(home: Home, cluster: str) -> str:
    """Say why a cluster can't become available while too many of its storage nodes are down, or return ""."""
    down = [fault for fault in fetch_faults(home) if fault.get("cluster") == cluster]
    if AURORA_QUORUM.copies - len(down) >= AURORA_QUORUM.read:
        return ""
    return (
        f"Waiting won't help: {len(down)} storage nodes of {cluster} are down, and a writer needs "
        f"{AURORA_QUORUM.read} of the six to start. Bring one back with {format_undo_command(down[0])}."
    )


def fetch_faults(home: Home) -> list[Document]:
    try:
        response = client.call_lab_api(home, "outages", seconds=REQUEST_TIMEOUT_SECONDS)
    except RegionError:
        return []
    return list(response["faults"])


def _describe_outage(fault: Document, intended: Collection[Fault]) -> str:
    description = DESCRIPTIONS[fault["kind"]].format_map(fault)
    if (fault["kind"], fault["name"]) in intended:
        return f"{description} That is part of this experiment."
    return f"{description} Unless this step needs the outage, end it with {format_undo_command(fault)}."


def format_undo_command(fault: Document) -> str:
    """Return the code that ends a fault. `lab.fault` reaches only the first Region's AZs and storage nodes."""
    if "region" in fault:
        options = "".join(f" --{name} {fault[name]}" for name in ("cluster", "region") if name in fault)
        return f"`aurora-lab fault {fault['kind']} {fault['name']}{options} --undo` in a terminal"
    cluster = f', "{fault["cluster"]}"' if "cluster" in fault else ""
    return f'`lab.fault("{fault["kind"]}", "{fault["name"]}", "undo"{cluster})`'
