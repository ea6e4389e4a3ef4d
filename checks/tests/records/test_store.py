"""The state file as many threads see it: what is looked at is shared, what is changed is one's own."""

from __future__ import annotations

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


def elsewhere(look: Any) -> Any:
    """What another thread sees at this moment; it must not have to wait."""
    seen: list[Any] = []
    thread = threading.Thread(target=lambda: seen.append(look()), daemon=True)
    thread.start()
    thread.join(30.0)
    assert seen, "it waits"
    return seen[0]


def test_a_view_stays_the_same_until_something_of_its_kind_changes(store: Store) -> None:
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
def test_what_is_shared_cannot_be_changed_and_a_copy_can(store: Store, change: Any) -> None:
    shared = store.view("Shop")["b"]
    with pytest.raises(TypeError, match="shared and read-only"):
        change(shared)
    for copy in (store.get("Shop", "b"), *store.all("Shop")):
        assert copy == shared
        change(copy)
        assert copy != shared
    assert store.view("Shop")["b"] is shared


def test_a_document_belongs_to_the_store_once_it_is_put(store: Store) -> None:
    mine: dict[str, Any] = {"owner": "Anton", "bread": []}
    assert list(store.view("Shop")) == ["b"]
    store.put("Shop", "a", mine)
    mine["bread"].append("wheat")
    assert store.view("Shop")["a"] == {"owner": "Anton", "bread": []}


def test_a_transaction_is_seen_by_others_once_it_is_committed(store: Store) -> None:
    store.view("Shop")
    with store.transaction():
        store.put("Shop", "a", {})
        assert list(store.view("Shop")) == ["a", "b"]
        assert elsewhere(lambda: list(store.view("Shop"))) == ["b"]
        assert elsewhere(lambda: store.get("Shop", "a")) is None
    assert elsewhere(lambda: list(store.view("Shop"))) == ["a", "b"]


def test_nothing_is_left_of_a_transaction_that_fails(store: Store) -> None:
    heard: list[Any] = []
    store.set_commit_listener(heard.extend)
    before = store.view("Shop")
    with pytest.raises(ZeroDivisionError), store.transaction():
        store.put("Shop", "a", {})
        store.after_commit(lambda: heard.append("done"))
        raise ZeroDivisionError
    assert store.view("Shop") is before
    assert heard == []
    store.put("Shop", "c", {})
    assert heard == [("Shop", None, {})]


def test_who_listens_hears_of_each_change_after_it_is_committed(store: Store) -> None:
    heard: list[Any] = []
    store.view("Shop")
    store.set_commit_listener(
        lambda changes: heard.append((list(changes), elsewhere(lambda: list(store.view("Shop")))))
    )
    before = store.get("Shop", "b")
    with store.transaction():
        store.put("Shop", "a", {"owner": "Anton"})
        store.put("Shop", "a", {"owner": "Anna"})
        store.delete("Shop", "b")
        assert heard == []
    assert heard == [([("Shop", before, None), ("Shop", None, {"owner": "Anna"})], ["a"])]


def test_what_is_to_be_done_afterwards_is_done_once(store: Store) -> None:
    done: list[str] = []

    def deed() -> None:
        done.append("done")

    with store.transaction():
        store.after_commit(deed)
        with store.transaction():
            store.after_commit(deed)
        assert done == []
    assert done == ["done"]
    store.after_commit(deed)
    assert done == ["done", "done"]


def test_documents_are_found_by_a_field(store: Store) -> None:
    store.put("Shop", "c", {"owner": "Berta"})
    found = store.group_by("Shop", "owner")["Berta"]
    assert found == list(store.view("Shop").values())
    assert store.group_by("Shop", "owner")["Berta"] is found
    store.delete("Shop", "b")
    assert store.group_by("Shop", "owner") == {"Berta": [{"owner": "Berta"}]}
