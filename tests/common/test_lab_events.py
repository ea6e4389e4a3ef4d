from datetime import UTC, datetime

import pytest

from aurora_lab.common.lab_events import (
    NodeEvent,
    ZoneEvent,
    format_node_event,
    format_rebuild_event,
    format_zone_event,
    parse_fault_event,
)
from aurora_lab.emulator.dataplane.quorum_commit import FAULT_STATES

AT = datetime(2026, 1, 1, tzinfo=UTC)


def parse(message):
    return parse_fault_event({"Date": AT, "Message": message})


def test_undo_in_an_az_that_was_up_is_parsed_as_the_end_of_its_faults():
    assert parse(format_zone_event("eu-west-1b", None, was_down=False)) == ZoneEvent(AT, "eu-west-1b", False)


@pytest.mark.parametrize("state", [*FAULT_STATES.values(), None])
def test_every_fault_and_its_end_is_parsed_as_it_was_written(state):
    assert parse(format_zone_event("eu-west-1b", state)) == ZoneEvent(AT, "eu-west-1b", state is not None)
    event = parse(format_node_event("c2", state))
    assert (event.node, event.is_down, event.source) == ("c2", state is not None, None)


def test_rebuilt_node_is_up_and_names_its_source():
    event = parse(format_rebuild_event("b1", "a2"))
    assert event == NodeEvent(AT, "b1", "rebuilt", "a2")
    assert not event.is_down


def test_other_events_are_not_faults():
    assert parse("DB cluster created.") is None
