"""The router's journal: which name was asked for, and where it led."""

from __future__ import annotations

from aurora_lab.emulator.controlplane.state.frontend import ConnectionLog

WRITER, READER = "c.cluster-x.us-west-2.rds.amazonaws.com", "c.cluster-ro-x.us-west-2.rds.amazonaws.com"


def test_every_connection_is_noted_with_the_name_that_it_asked_for() -> None:
    journal = ConnectionLog()
    for name, instance in ((WRITER, "one"), (READER, "two"), (READER.upper(), "two")):
        journal.record(name, instance)
    assert [(item["host"], item["instance"]) for item in journal.connections()] == [
        (WRITER, "one"),
        (READER, "two"),
        (READER, "two"),
    ]
    assert [item["instance"] for item in journal.connections(READER)] == ["two", "two"]
    assert journal.connections("other") == []


def test_only_the_newest_are_kept() -> None:
    journal = ConnectionLog(max_entries=2)
    for number in range(5):
        journal.record(WRITER, str(number))
    assert [item["instance"] for item in journal.connections(WRITER)] == ["3", "4"]


def test_the_newest_are_of_names_that_are_still_there() -> None:
    journal = ConnectionLog()
    for number in range(3):
        journal.record("gone", f"old-{number}")
        journal.record(WRITER, str(number))
    assert [item["instance"] for item in journal.recent_connections(2, lambda name: name != "gone")] == [
        "1",
        "2",
    ]
    assert [item["instance"] for item in journal.recent_connections(2)] == ["old-2", "2"]
