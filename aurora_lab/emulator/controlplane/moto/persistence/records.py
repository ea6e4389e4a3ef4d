"""Restores a service's records in moto, and stores the ones that a request has changed.

moto doesn't report changes, and comparing every resource would make each request slower as the region fills up. So
only these are compared with their records:

- resources that have appeared or disappeared
- resources that have a *handle* in the request: an id, name or ARN by which a request can refer to them
- resources that share a handle with one that has changed, such as the route tables of a VPC that got a new range
"""

from __future__ import annotations

import io
import json
import logging
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol
from urllib.parse import parse_qsl

from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpResponse
from aurora_lab.emulator.controlplane.store import Document, Kind, Store

if TYPE_CHECKING:
    from _typeshed.wsgi import WSGIEnvironment

log = logging.getLogger(__name__)

POSITION = "Position"
"""The field that orders records by creation, so that lists have the same order after a restart."""

RecordKey = tuple[Kind[Document], str]
RequestHandler = Callable[["WSGIEnvironment"], HttpResponse]


class Persister(Protocol):
    """Keeps one of moto's backends in the state file. The caller holds moto's lock."""

    def serve(self, environ: WSGIEnvironment, handler: RequestHandler) -> HttpResponse:
        """Pass a request to `handler`, and mark what it may have changed."""

    def mark_all(self) -> None:
        """Mark everything as possibly changed, because the backend is used without a request."""

    def save(self) -> None:
        """Commit the changes. If that fails, they are either undone or tried again by the next call."""


@dataclass(frozen=True, slots=True)
class RecordType:
    """How one kind of resource is stored."""

    kind: Kind[Document]
    handles: Collection[str]
    """The fields that contain handles, at any depth of the record. The first is the record's id."""
    collect: Callable[[Any], Mapping[str, Any]]
    """Returns a backend's objects of this kind, by id."""
    dump: Callable[[Any, Any], Document]
    """Returns the record for a backend and one of its objects."""
    load: Callable[[Any, Document], None]
    """Recreates a record's object in a backend."""


class RecordPersister:
    """A `Persister` for a service whose requests are form data or JSON."""

    def __init__(self, store: Store, backend: Any, types: Sequence[RecordType]) -> None:
        """Restore the stored records. A type may refer to the types before it."""
        self._store, self._backend = store, backend
        self._types = {record_type.kind: record_type for record_type in types}
        self._stored: dict[Kind[Document], dict[str, Document]] = {kind: {} for kind in self._types}
        self._by_handle: dict[str, set[RecordKey]] = {}
        self._marked: set[RecordKey] = set()
        self._unreadable: set[RecordKey] = set()
        self._next_position = 0
        for record_type in types:
            self._restore(record_type)

    def _restore(self, record_type: RecordType) -> None:
        id_field = next(iter(record_type.handles))
        for record in sorted(self._store.all(record_type.kind), key=lambda record: record[POSITION]):
            self._next_position = max(self._next_position, record[POSITION] + 1)
            try:
                record_type.load(self._backend, json.loads(json.dumps(record)))
            except Exception:
                # The record stays in the state file, and the others are restored. It may contain key material.
                log.exception("could not restore the %s %s", record_type.kind, record[id_field])
            else:
                self._remember((record_type.kind, record[id_field]), record)

    def serve(self, environ: WSGIEnvironment, handler: RequestHandler) -> HttpResponse:
        for value in _parameter_values(environ):
            # KMS accepts the ARN of a key or an alias in place of its id.
            resource = value.split(":", 5)[-1]
            for handle in (value, resource.removeprefix("key/"), value.removesuffix(":*")):
                self._marked.update(self._by_handle.get(handle, ()))
        return handler(environ)

    def mark_all(self) -> None:
        self._marked.update((kind, name) for kind, records in self._stored.items() for name in records)

    def save(self) -> None:
        if changes := self._find_changes():
            with self._store.transaction():
                for (kind, name), record in changes.items():
                    if record is None:
                        self._store.delete(kind, name)
                    else:
                        self._store.put(kind, name, record)
            for key, record in changes.items():
                self._remember(key, record)
        self._marked.clear()

    def _find_changes(self) -> dict[RecordKey, Document | None]:
        """Return the new record of each changed resource, or None if it was deleted."""
        models = {kind: record_type.collect(self._backend) for kind, record_type in self._types.items()}
        queue = list(self._marked)
        for kind, current in models.items():
            stored = self._stored[kind]
            if current.keys() != stored.keys():
                queue += [(kind, name) for name in stored.keys() - current.keys()]
                queue += [(kind, name) for name in current if name not in stored]
        changes: dict[RecordKey, Document | None] = {}
        for key in (queue := list(dict.fromkeys(queue))):
            kind, name = key
            old = self._stored[kind].get(name)
            try:
                new = self._dump(kind, models[kind][name], old) if name in models[kind] else None
            except (AttributeError, KeyError, TypeError):
                # moto has changed. Fail the request that made this resource, but keep the service usable.
                if key in self._unreadable:
                    continue
                self._unreadable.add(key)
                raise
            if new != old:
                changes[key] = new
                handles = self._handles(kind, old) | self._handles(kind, new)
                related = {other for handle in handles for other in self._by_handle.get(handle, ())}
                queue.extend(related.difference(queue))  # The loop continues with them.
        return changes

    def _dump(self, kind: Kind[Document], model: Any, old: Document | None) -> Document:
        # Copy the record, because it shares lists and dictionaries with moto's object.
        record: Document = json.loads(json.dumps(self._types[kind].dump(self._backend, model)))
        if old is None:
            self._next_position += 1
        return {**record, POSITION: self._next_position - 1 if old is None else old[POSITION]}

    def _remember(self, key: RecordKey, record: Document | None) -> None:
        kind, name = key
        for handle in self._handles(kind, self._stored[kind].pop(name, None)):
            self._by_handle[handle].remove(key)
            if not self._by_handle[handle]:
                del self._by_handle[handle]
        if record is not None:
            self._stored[kind][name] = record
            for handle in self._handles(kind, record):
                self._by_handle.setdefault(handle, set()).add(key)

    def _handles(self, kind: Kind[Document], record: Document | None) -> set[str]:
        return {text for field, text in _strings(record) if field in self._types[kind].handles}


def peek_body(environ: WSGIEnvironment) -> bytes:
    """Return a request's body, and leave it readable for moto."""
    body: bytes = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    environ["wsgi.input"] = io.BytesIO(body)
    return body


def _parameter_values(environ: WSGIEnvironment) -> list[str]:
    body = peek_body(environ).decode(errors="replace")
    with suppress(ValueError, RecursionError):
        return [text for _, text in _strings(json.loads(body))]
    return [value for _, value in parse_qsl(f"{environ.get('QUERY_STRING', '')}&{body}")]


def _strings(value: Any, field: str = "") -> Iterator[tuple[str, str]]:
    """Yield each string in a JSON value, with the name of the innermost field that contains it."""
    if isinstance(value, str):
        yield field, value
    elif isinstance(value, dict):
        for name, item in value.items():
            yield from _strings(item, name)
    elif isinstance(value, list):
        for item in value:
            yield from _strings(item, field)
