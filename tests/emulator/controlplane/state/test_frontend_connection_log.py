"""Tests the log of connections: which host name each one requested, and which instance it reached."""

from aurora_lab.emulator.controlplane.state.frontend import ConnectionLog

WRITER, READER = "c.cluster-x.us-west-2.rds.amazonaws.com", "c.cluster-ro-x.us-west-2.rds.amazonaws.com"


def test_log_records_lowercased_host_and_instance_and_filters_by_host() -> None:
    log = ConnectionLog()
    for name, instance in ((WRITER, "one"), (READER, "two"), (READER.upper(), "two")):
        log.record(name, instance)
    assert [(item["host"], item["instance"]) for item in log.connections()] == [
        (WRITER, "one"),
        (READER, "two"),
        (READER, "two"),
    ]
    assert [item["instance"] for item in log.connections(READER)] == ["two", "two"]
    assert log.connections("other") == []


def test_log_keeps_only_newest_entries() -> None:
    log = ConnectionLog(max_entries=2)
    for number in range(5):
        log.record(WRITER, str(number))
    assert [item["instance"] for item in log.connections(WRITER)] == ["3", "4"]


def test_recent_connections_skips_hosts_that_no_longer_exist() -> None:
    log = ConnectionLog()
    for number in range(3):
        log.record("gone", f"old-{number}")
        log.record(WRITER, str(number))
    assert [item["instance"] for item in log.recent_connections(2, lambda name: name != "gone")] == [
        "1",
        "2",
    ]
    assert [item["instance"] for item in log.recent_connections(2)] == ["old-2", "2"]
