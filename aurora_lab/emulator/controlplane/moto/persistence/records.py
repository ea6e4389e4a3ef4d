"""Restores a service's records in moto, and stores the ones that a request has changed.

moto doesn't report changes, and comparing every resource would make each request slower as the region fills up. So
only these are compared with their records:

- resources that have appeared or disappeared
- resources that have a *handle* in the request: an id, name or ARN by which a request can refer to them
- resources that share a handle with one that has changed, such as the route tables of a VPC that got a new range
- resources that their type lists as `changing`, such as the messages in flight

The same resources are saved in an undo log before the request, and rolled back if moto refuses it or the commit fails.
"""

import json
import logging
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol
lazy from wsgiref.types import WSGIEnvironment

from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpResponse
from aurora_lab.emulator.controlplane.moto.persistence.requests import iter_strings, summarize_request
from aurora_lab.emulator.controlplane.moto.persistence.undo import UndoLog
from aurora_lab.emulator.controlplane.moto.persistence.unrestored import (
    keep_replaced_record,
    report_unrestored,
    unrestored_error,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, created_by

log = logging.getLogger(__name__)

POSITION = "Position"
"""The field that orders records by creation, so that lists have the same order after a restart. It is optional."""

RecordKey = tuple[Kind[Document], str]
Changes = Mapping[RecordKey, tuple[Document | None, Document | None]]
"""Each changed record, before and after. None means that the resource didn't or doesn't exist."""
RequestHandler = Callable[["WSGIEnvironment"], HttpResponse]


class Persister(Protocol):
    """Keeps one of moto's backends in the state file. The caller holds moto's lock."""

    def serve(self, environ: WSGIEnvironment, handler: RequestHandler) -> HttpResponse:
        """Pass a request to `handler` and commit its changes. Undo them if it is refused or the commit fails."""

    def transaction(self) -> AbstractContextManager[None]:
        """Like `serve`, for a block that uses the backend directly and may change anything."""

    def flush(self) -> None:
        """Commit what a request to another service has changed here."""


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
    unique_name: str = ""
    """A field besides the id that no two resources share. A new resource with that name replaces an unrestored one."""
    changing: Callable[[Any], Iterable[str]] = lambda _backend: ()
    """Returns the ids of a backend's resources that a request may change without a handle of theirs."""
    undo_hops: int = 2
    """How many references away from a resource a request may change an object."""


class RecordPersister:
    """A `Persister` for a service whose requests are form data, JSON or CBOR."""

    def __init__(
        self,
        region: RegionState,
        backend: Any,
        types: Sequence[RecordType],
        *,
        prepare: Callable[[], None] = lambda: None,
        on_save: Callable[[Changes], None] | None = None,
        implied_names: Collection[str] = (),
        regional_backends: Any = None,
    ) -> None:
        """Restore the stored records. A type may refer to the types before it.

        `prepare` runs before resources are compared with their records, and `on_save` in the transaction that stores
        them. `implied_names` are handles that requests may leave out. `regional_backends` has the service's backend
        for each Region, if a request can change a Region that it names.
        """
        self._store = region.store
        self._home = region.home
        self._backend = backend
        self._prepare = prepare
        self._on_save = on_save
        self._implied_names = frozenset(implied_names)
        self._regional_backends = regional_backends
        self._types = {record_type.kind: record_type for record_type in types}
        self._stored: dict[Kind[Document], dict[str, Document]] = {kind: {} for kind in self._types}
        self._by_handle: dict[str, set[RecordKey]] = {}
        self._unrestored: dict[RecordKey, Document] = {}
        self._marked: set[RecordKey] = set()
        self._is_behind = True
        """Whether there may be unsaved changes that can't be undone, such as moto's default resources."""
        self._undo: UndoLog | None = None
        self._next_position = 0
        for record_type in types:
            self._restore(record_type)

    def _restore(self, record_type: RecordType) -> None:
        kind = record_type.kind
        id_field = next(iter(record_type.handles))
        for record in sorted(self._store.all(kind), key=_position):
            self._next_position = max(self._next_position, _position(record) + 1)
            try:
                key = kind, record[id_field]
                record_type.load(self._backend, json.loads(json.dumps(record)))
            except Exception as error:
                key = kind, str(record.get(id_field, "without an id"))
                self._unrestored[key] = record
                report_unrestored(self._home, _describe(key), error)
            else:
                self._remember(key, record)

    def serve(self, environ: WSGIEnvironment, handler: RequestHandler) -> HttpResponse:
        request = summarize_request(environ)
        names = request.names | self._implied_names
        named = {key for name in names for key in self._by_handle.get(name, ())}
        if request.is_read:
            response = handler(environ)
            self._marked |= named
            self.flush()
        else:
            with self._transaction(named, names):
                response = handler(environ)
                if response.status >= 400:
                    self._roll_back()
        if response.status >= 400:
            unknown = [name for name in request.names if name not in self._by_handle]
            for key, record in self._unrestored.items():
                if any(record.get(field) in unknown for field in self._types[key[0]].handles):
                    raise unrestored_error(_describe(key))
        return response

    def replace(self, records: Mapping[tuple[str, str], Document | None]) -> None:
        """Make the resources match these records, by kind and id. None removes one. Call this in a `transaction`."""
        for kind, record_type in self._types.items():
            changes = {name: record for (of_kind, name), record in records.items() if of_kind == kind}
            models = record_type.collect(self._backend)
            for model in [models[name] for name in changes if name in models]:
                _remove_model(vars(self._backend), model)
            for record in sorted(filter(None, changes.values()), key=_position):
                record_type.load(self._backend, json.loads(json.dumps(record)))

    def transaction(self) -> AbstractContextManager[None]:
        everything = {(kind, name) for kind, records in self._stored.items() for name in records}
        return self._transaction(everything, ())

    @contextmanager
    def _transaction(self, keys: set[RecordKey], names: Collection[str]) -> Iterator[None]:
        if self._is_behind:
            with created_by(""):
                self._save()
        self._undo = self._start_undo_log(keys, names)
        try:
            yield
            self._marked |= keys
            self._save()
        except BaseException:
            self._roll_back()
            raise

    def _start_undo_log(self, keys: set[RecordKey], names: Collection[str]) -> UndoLog:
        undo = UndoLog()
        undo.save_backend(self._backend, names)
        if self._regional_backends is not None:
            for name in set(self._regional_backends.regions).intersection(names):
                undo.save_backend(self._regional_backends[name])
        keys = keys | self._related((kind, self._stored[kind].get(name)) for kind, name in keys)
        keys.update(self._changing())
        models = {kind: self._types[kind].collect(self._backend) for kind in {kind for kind, _ in keys}}
        for kind, name in keys:
            undo.save_model(models[kind].get(name), hops=self._types[kind].undo_hops)
        return undo

    def _changing(self) -> list[RecordKey]:
        return [(kind, name) for kind, item in self._types.items() for name in item.changing(self._backend)]

    def _roll_back(self) -> None:
        if self._undo is not None:
            self._undo.roll_back()
            self._undo = None

    def flush(self) -> None:
        """A failure is only logged, so that reads work on a full disk. The next request tries again."""
        try:
            with created_by(""):
                self._save()
        except Exception as error:
            self._is_behind = True
            log.warning("could not store %s yet: %s", ", ".join(self._types), type(error).__name__)

    def _save(self) -> None:
        self._prepare()
        changes = self._find_changes()
        if not changes and self._on_save is None:
            self._committed(changes)
            return
        with self._store.transaction():
            # This callback comes first, so that the failure of another one undoes nothing that is stored.
            self._store.after_commit(partial(self._committed, changes))
            for (kind, name), (_, record) in changes.items():
                for _, replaced in self._replaced_by((kind, name), record):
                    keep_replaced_record(self._store, kind, replaced)
                if record is None:
                    self._store.delete(kind, name)
                else:
                    self._store.put(kind, name, record)
            if self._on_save is not None:
                self._on_save(changes)

    def _committed(self, changes: Changes) -> None:
        self._undo = None
        self._is_behind = False
        self._marked = set()
        for key, (_, record) in changes.items():
            for replaced in self._replaced_by(key, record):
                del self._unrestored[replaced]
            self._remember(key, record)

    def _replaced_by(self, key: RecordKey, record: Document | None) -> list[RecordKey]:
        """Return the unrestored records whose id or name this one takes."""
        field = self._types[key[0]].unique_name
        return [
            other
            for other, unrestored in self._unrestored.items()
            if other == key
            or (other[0] == key[0] and field and record and unrestored.get(field) == record[field])
        ]

    def _find_changes(self) -> Changes:
        models = {kind: record_type.collect(self._backend) for kind, record_type in self._types.items()}
        queue = [*self._marked, *self._changing()]
        for kind, current in models.items():
            stored = self._stored[kind]
            if current.keys() != stored.keys():
                queue += [(kind, name) for name in stored.keys() - current.keys()]
                queue += [(kind, name) for name in current if name not in stored]
        queue = list(dict.fromkeys(queue))
        queued = set(queue)
        changes = {}
        for key in queue:
            kind, name = key
            old = self._stored[kind].get(name)
            new = self._dump(kind, models[kind][name], old) if name in models[kind] else None
            if new != old:
                changes[key] = old, new
                related = self._related([(kind, old), (kind, new)]) - queued
                queued |= related
                queue.extend(related)  # The loop continues with them.
        return changes

    def _related(self, records: Iterable[tuple[Kind[Document], Document | None]]) -> set[RecordKey]:
        handles = {handle for kind, record in records for handle in self._handles(kind, record)}
        return {key for handle in handles for key in self._by_handle.get(handle, ())}

    def _dump(self, kind: Kind[Document], model: Any, old: Document | None) -> Document:
        # Copy the record, because it shares lists and dictionaries with moto's object.
        record: Document = json.loads(json.dumps(self._types[kind].dump(self._backend, model)))
        if old is None:
            record[POSITION] = self._next_position
            self._next_position += 1
        elif POSITION in old:
            record[POSITION] = old[POSITION]
        return record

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
        return {text for field, text in iter_strings(record) if field in self._types[kind].handles}


def _remove_model(index: dict[Any, Any], model: Any, depth: int = 2) -> None:
    """Remove an object from a backend's dictionaries. moto's own methods would refuse, or only mark it as deleted."""
    for key, value in list(dict.items(index)):
        if value is model:
            dict.__delitem__(index, key)
        elif depth and isinstance(value, dict):
            _remove_model(value, model, depth - 1)


def _position(record: Document) -> int:
    position = record.get(POSITION)
    return position if isinstance(position, int) else -1


def _describe(key: RecordKey) -> str:
    return f"the {key[0]} {key[1]}"
