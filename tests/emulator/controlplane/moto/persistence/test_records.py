"""Tests of which resources are compared after a request, and of failures to store or restore one."""

import io
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpResponse
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.moto.persistence.records import RecordPersister, RecordType
from aurora_lab.emulator.controlplane.moto.persistence.unrestored import REPLACED_RECORD
from aurora_lab.emulator.controlplane.startup_notices import pop_startup_notices
from aurora_lab.emulator.controlplane.store import Document, Kind, Store

ITEM = Kind[Document]("test:Item")


class Backend:
    def __init__(self, store: Store) -> None:
        self.items: dict[str, Document] = {}
        self.dumped: list[str] = []
        item_type = RecordType(ITEM, ("Id",), lambda _: self.items, Backend.dump, Backend.load)
        region: Any = SimpleNamespace(store=store, home=Home(store.path.parent))
        self.persister = RecordPersister(region, self, [item_type])

    def dump(self, item: Document) -> Document:
        self.dumped.append(item["Id"])
        return item

    def load(self, record: Document) -> None:
        self.items[record["Id"]] = {"Id": record["Id"], "Size": int(record["Size"])}

    def request(self, body: bytes, change: Callable[[], object] = dict, status: int = 200) -> None:
        def handler(environ: Any) -> HttpResponse:
            assert environ["wsgi.input"].read() == body
            change()
            return HttpResponse(status, b"", {})

        self.persister.serve({"wsgi.input": io.BytesIO(body), "CONTENT_LENGTH": str(len(body))}, handler)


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
    backend.request(body, lambda: backend.items["i-7"].update(Size=2))
    assert backend.dumped == ["i-7"]
    assert list(Backend(store).items.items()) == list(backend.items.items())


def test_failed_commit_is_undone_and_reads_go_on(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    backend = Backend(store)
    backend.items["a"] = {"Id": "a", "Size": 1}
    backend.request(b"")

    def fail(*_: object) -> None:
        raise sqlite3.OperationalError("database or disk is full")

    with monkeypatch.context() as patch:
        patch.setattr(store, "put", fail)
        with pytest.raises(sqlite3.OperationalError):
            backend.request(b"Id=a", lambda: backend.items["a"].update(Size=2))
        # A read may create a resource, as KMS does for an AWS managed key.
        backend.request(b"Action=GetItem", lambda: backend.items.update(b={"Id": "b", "Size": 1}))
    backend.request(b"Id=a")
    assert Backend(store).items == backend.items == {name: {"Id": name, "Size": 1} for name in "ab"}


def test_record_that_cannot_be_restored_is_reported_without_its_content_and_never_lost(
    store: Store, caplog: pytest.LogCaptureFixture
) -> None:
    damaged = {"Id": "bad", "Size": "hunter2", "Position": 0}
    store.put(ITEM, "bad", damaged)
    store.put(ITEM, "good", {"Id": "good", "Size": 1, "Position": 1})
    backend = Backend(store)
    with pytest.raises(AwsError, match="could not restore the test:Item bad"):
        backend.request(b"Id=bad", status=404)
    assert (list(backend.items), store.get(ITEM, "bad")) == (["good"], damaged)
    (notice,) = pop_startup_notices(Home(store.path.parent))
    assert all("test:Item bad" in text and "hunter2" not in text for text in (notice, caplog.text))

    backend.request(b"Id=bad", lambda: backend.items.update(bad={"Id": "bad", "Size": 2}))
    backend.request(b"Id=bad", status=404)
    assert store.all(REPLACED_RECORD) == [{"Kind": ITEM, "Id": "bad", "Record": damaged}]
