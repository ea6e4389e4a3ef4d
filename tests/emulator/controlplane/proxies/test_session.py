"""What a proxy's client receives for each kind of message, with a fake server."""

import pytest

from aurora_lab.emulator.controlplane.proxies import connection
from aurora_lab.emulator.controlplane.proxies.pinning import (
    PREPARED_STATEMENTS_REASON,
    SESSION_SETTINGS_REASON,
)
from support.fakes.proxied_database import SYNC, execute, message, parse, query
from support.waiting import eventually


def test_clients_take_turns_on_one_connection_between_transactions(fake_proxy):
    first, second = fake_proxy.connect(), fake_proxy.connect()
    assert first.call(query("begin")) == ["C", "ZT"]
    second.send(query("select 2"))
    assert first.call(query("select 1")) == ["1:select 1", "C", "ZT"]
    second.send(query("select 3"))
    assert first.call(query("commit")) == ["C", "ZI"]
    assert second.read() + second.read() == ["1:select 2", "C", "ZI", "1:select 3", "C", "ZI"]
    assert fake_proxy.server_sessions[0].executed == ["begin", "select 1", "commit", "select 2", "select 3"]
    assert (fake_proxy.counts(), fake_proxy.pool.metrics.queries) == ((1, 0, 0), 5)


@pytest.mark.parametrize("name", ["", "s"])
def test_prepared_statement_follows_its_client_to_another_connection(fake_proxy, name):
    fake_proxy.configure(max_connections=2, max_idle_connections=2)
    first, second = fake_proxy.connect(), fake_proxy.connect()
    assert first.call(parse(name, "select 1"), SYNC) == ["1", "ZI"]
    assert second.call(parse(name, "begin"), execute(name), SYNC) == ["1", "2", "C", "ZT"]
    describe = message("D", f"S{name}\0") + message("D", "P\0")
    assert first.call(describe, execute(name), SYNC) == ["n", "n", "2", "2:select 1", "C", "ZI"]
    assert (fake_proxy.pins, fake_proxy.pool.metrics.queries) == ([], 2)


def test_closed_failed_or_replaced_statement_no_longer_exists(fake_proxy):
    client = fake_proxy.connect()
    assert client.call(parse("s", "select 1"), message("C", "Ss\0"), SYNC) == ["1", "3", "ZI"]
    assert client.call(execute("s"), SYNC) == ["26000", "ZI"]
    assert client.call(parse("s", "select missing"), parse("t", "select 2"), SYNC) == ["42P01", "ZI"]
    for name in ("s", "t"):
        assert client.call(execute(name), SYNC) == ["26000", "ZI"]
    assert client.call(parse("", "select 3"), SYNC) == ["1", "ZI"]
    client.call(query("select 4"))
    assert client.call(execute(""), SYNC) == ["26000", "ZI"]


def test_messages_between_an_error_and_the_next_sync_are_skipped(fake_proxy):
    client = fake_proxy.connect()
    client.send(parse("s", "select missing"))
    assert client.read(until=b"E") == ["42P01"]
    assert client.call(parse("s", "select 1"), execute("s"), SYNC) == ["ZI"]
    assert client.call(parse("s", "select 2"), execute("s"), SYNC) == ["1", "2", "1:select 2", "C", "ZI"]


def test_duplicate_statement_name_is_an_error_and_retires_the_connection(fake_proxy):
    client = fake_proxy.connect()
    client.call(parse("s", "select 1"), SYNC)
    assert client.call(parse("s", "select 2"), SYNC) == ["42P05", "ZI"]
    assert client.call(execute("s"), SYNC) == ["2", "2:select 1", "C", "ZI"]


def test_connection_keeps_only_the_most_recently_used_statements(fake_proxy, monkeypatch):
    monkeypatch.setattr(connection, "MAX_PREPARED_STATEMENTS", 2)
    client = fake_proxy.connect()
    client.call(parse("a", "select 1"), parse("b", "select 2"), execute("a"), parse("c", "select 3"), SYNC)
    assert sorted(fake_proxy.server_sessions[0].statements.values()) == ["select 1", "select 3"]
    assert client.call(execute("b"), SYNC) == ["2", "1:select 2", "C", "ZI"]


def test_session_is_pinned_once_and_its_connection_is_closed_with_it(fake_proxy):
    client = fake_proxy.connect()
    client.call(parse("s", "set a = 1"), SYNC)
    assert fake_proxy.counts() == (1, 0, 0)
    client.call(execute("s"), SYNC)
    client.call(query("listen news"))
    assert (fake_proxy.counts(), fake_proxy.pins) == ((1, 1, 1), [(SESSION_SETTINGS_REASON, "set a = 1")])
    assert client.call(message("X"), query("select 1")) == ["closed"]
    assert fake_proxy.counts() == (0, 0, 0)


def test_statement_in_a_failed_transaction_pins_only_if_it_ends_the_transaction(fake_proxy):
    client = fake_proxy.connect()
    client.call(query("begin"))
    assert client.call(query("select missing")) == ["42P01", "ZE"]
    assert client.call(query("set a = 1")) == ["25P02", "ZE"]
    assert client.call(query("rollback; set a = 2")) == ["C", "ZI"]
    assert fake_proxy.pins == [(SESSION_SETTINGS_REASON, "rollback; set a = 2")]


@pytest.mark.parametrize(
    ("messages", "responses"),
    [
        (query("execute s"), ["1:execute s", "C", "ZI"]),
        (parse("u", "execute s") + execute("u") + SYNC, ["1", "2", "1:execute s", "C", "ZI"]),
    ],
    ids=["simple", "extended"],
)
def test_statements_get_the_clients_names_once_sql_refers_to_them(fake_proxy, messages, responses):
    client = fake_proxy.connect()
    client.call(parse("s", "select 1"), parse("t", "select 2"), SYNC)
    assert client.call(messages) == responses
    assert fake_proxy.pins == [(PREPARED_STATEMENTS_REASON, "execute s")]
    assert client.call(parse("v", "select 3"), execute("t"), SYNC) == ["1", "2", "1:select 2", "C", "ZI"]
    statements = fake_proxy.server_sessions[0].statements
    assert [statements[name] for name in "stv"] == ["select 1", "select 2", "select 3"]


def test_deallocate_all_does_not_prepare_the_statements_again(fake_proxy):
    client = fake_proxy.connect()
    client.call(parse("s", "select 1"), SYNC)
    client.call(query("DEALLOCATE ALL;"))
    assert client.call(execute("s"), SYNC) == ["26000", "ZI"]


def test_sync_that_the_server_ignores_during_copy_does_not_hold_the_connection(fake_proxy):
    client = fake_proxy.connect()
    client.send(parse("", "copy"), execute(""), SYNC)
    assert client.read(until=b"G") == ["1", "2", "G"]
    assert client.call(message("d", "1\n"), message("c"), SYNC) == ["C", "ZI"]
    assert fake_proxy.counts() == (1, 0, 0)


def test_sync_and_terminate_need_no_connection(fake_proxy):
    client = fake_proxy.connect()
    assert client.call(SYNC) == ["ZI"]
    assert client.call(message("X"), query("select 1")) == ["closed"]
    assert (fake_proxy.counts(), fake_proxy.server_sessions) == ((0, 0, 0), [])


def test_message_larger_than_every_buffer_arrives_whole(fake_proxy):
    sql = "select " + "x" * 3_000_000
    assert fake_proxy.connect().call(query(sql)) == [f"1:{sql}", "C", "ZI"]


@pytest.mark.parametrize("data", [b"Q\0\0\0\3", b"Q\x7f\0\0\0", message("P", "unterminated")])
def test_malformed_message_closes_the_session_without_an_internal_error(fake_proxy, data, caplog):
    assert fake_proxy.connect().call(data) == ["closed"]
    assert "internal error" not in caplog.text


def test_lost_database_connection_is_reported_as_fatal(fake_proxy):
    client = fake_proxy.connect()
    assert client.call(query("crash")) == ["08006", "closed"]
    assert (client.last_error["S"], fake_proxy.counts()) == ("FATAL", (0, 0, 0))
    assert "may have been rolled back" in client.last_error["M"]


def test_connection_of_a_client_that_disconnects_in_a_transaction_is_not_reused(fake_proxy):
    client = fake_proxy.connect()
    client.call(query("begin"))
    client.channel.connection.close()
    assert fake_proxy.connect().call(query("select 1")) == ["2:select 1", "C", "ZI"]


def test_only_a_session_without_requests_is_closed_as_idle(fake_proxy):
    copying, waiting, idle = fake_proxy.connect(), fake_proxy.connect(), fake_proxy.connect()
    copying.send(query("copy"))
    copying.read(until=b"G")
    waiting.send(SYNC, query("select 1"))
    assert waiting.read() == ["ZI"]
    fake_proxy.on_loop(lambda: idle.session.close_if_idle(3600))
    assert idle.call(SYNC) == ["ZI"]
    fake_proxy.on_loop(lambda: [client.session.close_if_idle(-1) for client in (copying, waiting, idle)])
    assert idle.read() == ["57P05", "closed"]
    assert copying.call(message("c")) == ["C", "ZI"]
    assert waiting.read() == ["1:select 1", "C", "ZI"]


def test_session_that_is_closed_while_it_waits_gets_no_connection(fake_proxy):
    holder, waiting = fake_proxy.connect(), fake_proxy.connect()
    holder.call(query("begin"))
    assert waiting.call(SYNC, query("select 1")) == ["ZI"]
    fake_proxy.on_loop(waiting.session.close)
    holder.call(query("commit"))
    eventually(lambda: fake_proxy.counts() == (1, 0, 0), "the connection is idle")
    assert fake_proxy.server_sessions[0].executed == ["begin", "commit"]
