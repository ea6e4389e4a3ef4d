"""`lab.fault(...)`: injects and undoes faults, and remembers them for the checks."""

from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.places import CourseError
from aurora_lab.course.scenarios import global_database
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.lab_api.fault_requests import (
    ACTION_DESCRIPTIONS,
    DEFAULT_ACTIONS,
    build_fault_request,
    format_fault_result,
)

injected_faults: list[str] = []
"""The faults that this kernel has injected. Checks need them, because two incidents may look alike to a client."""


def inject_fault(home: Home, kind: str, name: str, action: str | None, cluster: str | None) -> Card:
    """Inject or undo a fault, as `lab.fault` does. Raise CourseError or RegionError."""
    if kind not in DEFAULT_ACTIONS:
        raise CourseError(f"A fault must be one of {', '.join(DEFAULT_ACTIONS)}.")
    if action not in (None, *ACTION_DESCRIPTIONS):
        raise CourseError(f"The action must be one of {', '.join(ACTION_DESCRIPTIONS)}.")
    if kind == "region" and action != "undo":
        global_database.wait_for_global_switchovers(name)
    injected_faults.append(f"{kind} {name}")
    return Card(
        Status.INFO,
        format_fault_result(
            client.call_lab_api(home, "fault", build_fault_request(kind, name, action, cluster))
        ),
    )
