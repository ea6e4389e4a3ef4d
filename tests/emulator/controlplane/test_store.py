"""Tests of the document store: shared read-only views, private copies, and transactions."""

import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.store import Store


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    opened = Store(tmp_path / "state")
    opened.put("Shop", "b", {"owner": "Berta", "bread": [{"kind": "rye"}]})
    yield opened
    opened.close()


def in_other_thread(read: Any) -> Any:
    """Return the result of `read` in another thread, which must not block."""
    results: list[Any] = []
    thread = threading.Thread(target=lambda: results.append(read()), daemon=True)
    thread.start()
    thread.join(30.0)
    assert results, "the other thread is blocked"
    return results[0]


def test_view_is_cached_until_document_of_its_kind_changes(store: Store) -> None:
    before = store.view("Shop")
    store.put("Farm", "a", {})
    assert store.view("Shop") is before
    store.put("Shop", "a", {"owner": "Anton"})
    after = store.view("Shop")
    assert (list(before), list(after)) == (["b"], ["a", "b"])
    assert after["b"] is before["b"]
    store.delete("Shop", "b")
    assert list(store.view("Shop")) == ["a"]


@pytest.mark.parametrize(
    "change",
    [
        lambda shop: shop.update(owner="nobody"),
        lambda shop: shop["bread"].append("wheat"),
        lambda shop: shop["bread"][0].pop("kind"),
        lambda shop: shop.__setitem__("owner", "nobody"),
    ],
)
def test_view_is_read_only_and_get_returns_mutable_copy(store: Store, change: Any) -> None:
    shared = store.view("Shop")["b"]
    with pytest.raises(TypeError, match="shared and read-only"):
        change(shared)
    for copy in (store.get("Shop", "b"), *store.all("Shop")):
        assert copy == shared
        change(copy)
        assert copy != shared
    assert store.view("Shop")["b"] is shared


def test_put_copies_document(store: Store) -> None:
    document: dict[str, Any] = {"owner": "Anton", "bread": []}
    assert list(store.view("Shop")) == ["b"]
    store.put("Shop", "a", document)
    document["bread"].append("wheat")
    assert store.view("Shop")["a"] == {"owner": "Anton", "bread": []}


def test_transaction_is_invisible_to_other_threads_until_commit(store: Store) -> None:
    store.view("Shop")
    with store.transaction():
        store.put("Shop", "a", {})
        assert list(store.view("Shop")) == ["a", "b"]
        assert in_other_thread(lambda: list(store.view("Shop"))) == ["b"]
        assert in_other_thread(lambda: store.get("Shop", "a")) is None
    assert in_other_thread(lambda: list(store.view("Shop"))) == ["a", "b"]


def test_failed_transaction_rolls_back_and_calls_no_callback(store: Store) -> None:
    received: list[Any] = []
    store.set_commit_listener(received.extend)
    before = store.view("Shop")
    with pytest.raises(ZeroDivisionError), store.transaction():
        store.put("Shop", "a", {})
        store.after_commit(lambda: received.append("done"))
        raise ZeroDivisionError
    assert store.view("Shop") is before
    assert received == []
    store.put("Shop", "c", {})
    assert received == [("Shop", None, {})]


def test_commit_listener_receives_net_changes_after_commit(store: Store) -> None:
    received: list[Any] = []
    store.view("Shop")
    store.set_commit_listener(
        lambda changes: received.append((list(changes), in_other_thread(lambda: list(store.view("Shop")))))
    )
    before = store.get("Shop", "b")
    with store.transaction():
        store.put("Shop", "a", {"owner": "Anton"})
        store.put("Shop", "a", {"owner": "Anna"})
        store.delete("Shop", "b")
        assert received == []
    assert received == [([("Shop", before, None), ("Shop", None, {"owner": "Anna"})], ["a"])]


def test_after_commit_callback_runs_once_after_outermost_commit(store: Store) -> None:
    calls: list[str] = []

    def callback() -> None:
        calls.append("done")

    with store.transaction():
        store.after_commit(callback)
        with store.transaction():
            store.after_commit(callback)
        assert calls == []
    assert calls == ["done"]
    store.after_commit(callback)
    assert calls == ["done", "done"]


def test_group_by_indexes_documents_by_field_and_follows_changes(store: Store) -> None:
    store.put("Shop", "c", {"owner": "Berta"})
    group = store.group_by("Shop", "owner")["Berta"]
    assert group == list(store.view("Shop").values())
    assert store.group_by("Shop", "owner")["Berta"] is group
    store.delete("Shop", "b")
    assert store.group_by("Shop", "owner") == {"Berta": [{"owner": "Berta"}]}
