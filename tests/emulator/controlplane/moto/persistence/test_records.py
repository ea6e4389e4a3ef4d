"""Tests of which resources are compared after a request, and of failures to store or restore one."""

from __future__ import annotations

import io
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpResponse
from aurora_lab.emulator.controlplane.moto.persistence.records import RecordPersister, RecordType
from aurora_lab.emulator.controlplane.store import Document, Kind, Store

ITEM = Kind[Document]("test:Item")


class Backend:
    def __init__(self, store: Store) -> None:
        self.items: dict[str, Document] = {}
        self.dumped: list[str] = []
        item_type = RecordType(ITEM, ("Id",), lambda _: self.items, Backend.dump, Backend.load)
        self.persister = RecordPersister(store, self, [item_type])

    def dump(self, item: Document) -> Document:
        self.dumped.append(item["Id"])
        return item

    def load(self, record: Document) -> None:
        self.items[record["Id"]] = {"Id": record["Id"], "Size": int(record["Size"])}

    def request(self, body: bytes) -> None:
        def handler(environ: Any) -> HttpResponse:
            assert environ["wsgi.input"].read() == body
            return HttpResponse(200, b"", {})

        self.persister.serve({"wsgi.input": io.BytesIO(body), "CONTENT_LENGTH": str(len(body))}, handler)
        self.persister.save()


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with closing(Store(tmp_path / "state", flush=False)) as opened:
        yield opened


@pytest.mark.parametrize("body", [b"Action=Grow&ItemId.1=i-7", b'{"Items": [{"ItemId": "i-7"}]}'])
def test_request_compares_only_the_resource_that_it_names(store: Store, body: bytes) -> None:
    backend = Backend(store)
    backend.items.update({f"i-{index}": {"Id": f"i-{index}", "Size": 1} for index in range(100)})
    backend.request(b"")
    backend.dumped.clear()
    backend.items["i-7"]["Size"] = 2
    backend.request(body)
    assert backend.dumped == ["i-7"]
    assert list(Backend(store).items.items()) == list(backend.items.items())


def test_failed_commit_is_retried_by_the_next_request(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    backend = Backend(store)
    backend.items["a"] = {"Id": "a", "Size": 1}
    backend.request(b"")
    backend.items["a"]["Size"] = 2

    def fail(*_: object) -> None:
        raise sqlite3.OperationalError("database or disk is full")

    with monkeypatch.context() as patch:
        patch.setattr(store, "put", fail)
        with pytest.raises(sqlite3.OperationalError):
            backend.request(b"Id=a")
    backend.request(b"")
    assert Backend(store).items["a"]["Size"] == 2


def test_record_that_cannot_be_restored_stays_stored(store: Store) -> None:
    store.put(ITEM, "bad", {"Id": "bad", "Size": "large", "Position": 0})
    store.put(ITEM, "good", {"Id": "good", "Size": 1, "Position": 1})
    backend = Backend(store)
    backend.request(b"Id=bad")
    assert (list(backend.items), len(store.all(ITEM))) == (["good"], 2)
