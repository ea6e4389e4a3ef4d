"""The region's state: one SQLite file, changed only in transactions.

Every resource is one JSON document under a kind and an id. A `kill -9` between two statements leaves the last
committed transaction whole: that is SQLite's promise in WAL mode, and the reason it is used here. A power cut
does the same, because each transaction is flushed.

    to read documents        `view`: parsed once after each change, shared by all threads, and never waits
    to change one            `get` or `all`, which give copies, then `put`
    to hear of changes       `watch`, within the transaction; `listen`, once it is committed
"""

from __future__ import annotations

import json
import sqlite3
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Generic, NoReturn, TypeVar

T = TypeVar("T")


class Kind(str, Generic[T]):
    """The name of a kind of documents, from which the type checker knows their fields."""


Document = dict[str, Any]


def picked(document: Mapping[str, Any], names: Iterable[str]) -> Any:
    """The given fields of a document, as far as it has them, to copy into another one."""
    return {name: document[name] for name in names if document.get(name) is not None}


Watcher = Callable[[str, Any], None]
"""Receives a document's id and its new content, or None if it was deleted."""
View = Mapping[str, Any]
"""The documents of a kind by id, in the order of their ids."""
Change = tuple[str, Any, Any]
"""A document's kind, and its content before and after the change; None if there was or is no document."""
Listener = Callable[[Sequence[Change]], None]
SCHEMA_VERSION = 1
"""The format of a region's state: 1 in every release so far, 0f9fba8 among them.

A newer format needs a migration that names the last commit that wrote the older one, and a test that opens
a home of that commit (`checks/tests/releases`).
"""
SCHEMA = """
CREATE TABLE IF NOT EXISTS resource (
    kind TEXT NOT NULL, id TEXT NOT NULL, document TEXT NOT NULL, PRIMARY KEY (kind, id)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS event (
    sequence INTEGER PRIMARY KEY AUTOINCREMENT, at TEXT NOT NULL, document TEXT NOT NULL
);
"""


class StateError(Exception):
    """The state file cannot be used; the message says what to do."""


class Store:
    """Documents by kind and id, and the event log. Safe to share between threads.

    Raises StateError where the file is damaged, of a newer version, or cannot be written.
    """

    def __init__(self, path: Path, *, flush: bool = True) -> None:
        """Without `flush`, a power cut may lose the newest changes: for a region that isn't restarted."""
        self.path = path
        self._flush = flush
        self._lock = threading.RLock()
        self._watchers: dict[str, Watcher] = {}
        self._listener: Listener = lambda _changes: None
        self._views: dict[str, View] = {}
        """The committed documents of each kind that has been read. A view is replaced, never changed."""
        self._groups: dict[tuple[str, str], tuple[View, Mapping[Any, list[Any]]]] = {}
        self._own: dict[str, View] | None = None
        """The same, with the changes of the open transaction."""
        self._owner = 0
        """The id of the thread with the open transaction; else 0."""
        self._later: dict[Callable[[], None], None] = {}
        try:
            self._db = sqlite3.connect(path, isolation_level=None, check_same_thread=False, timeout=10.0)
            try:
                self._open()
            except BaseException:
                self._db.close()
                raise
        except sqlite3.Error as error:
            raise StateError(
                f"The region's state file {path} cannot be used ({error}). "
                "Run `aurora-lab reset` to start afresh (it keeps the old folder beside the new one), "
                "or choose another home with --home."
            ) from error

    def _open(self) -> None:
        """Check that the file can be used, and prepare it. Raises StateError, sqlite3.Error."""
        self._db.execute("PRAGMA journal_mode = WAL")
        # Each change is flushed: if a power cut took a cluster's record, its data would belong to no cluster.
        self._db.execute(f"PRAGMA synchronous = {'FULL' if self._flush else 'OFF'}")
        version = self._db.execute("PRAGMA user_version").fetchone()[0]
        check = self._db.execute("PRAGMA quick_check").fetchone()[0]
        if check != "ok":
            raise sqlite3.DatabaseError(check)
        if version > SCHEMA_VERSION:
            raise StateError(
                f"{self.path} was written by a newer aurora-lab. Update aurora-lab, "
                "or choose another home with --home."
            )
        self._db.executescript(SCHEMA)
        self._db.execute(f"PRAGMA user_version = {SCHEMA_VERSION}")

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Make all changes of the block at once or, if an exception leaves the block, none of them.

        May be nested; the outermost block decides. One thread at a time.
        """
        with self._lock:
            if self._own is not None:
                yield
                return
            self._db.execute("BEGIN IMMEDIATE")
            before = self._views
            self._own, self._owner = dict(before), threading.get_ident()
            try:
                yield
                self._db.execute("COMMIT")
                self._views, later = self._own, list(self._later)
            except BaseException:
                if self._db.in_transaction:
                    self._db.execute("ROLLBACK")
                raise
            finally:
                self._own, self._owner = None, 0
                self._later.clear()
            changes = _changes(before, self._views)
        if changes:
            self._listener(changes)
        for deed in later:
            deed()

    def _mine(self) -> bool:
        return self._owner == threading.get_ident()

    def afterwards(self, deed: Callable[[], None]) -> None:
        """Run `deed` after this thread's transaction is committed (once, even if given often), or now."""
        if self._mine():
            self._later[deed] = None
        else:
            deed()

    @property
    def changes(self) -> int:
        """A counter that grows with each change: while it stays the same, so do all documents."""
        with self._lock:
            return self._db.total_changes

    def view(self, kind: Kind[T]) -> Mapping[str, T]:
        """Every document of a kind by id, read-only: changing one raises TypeError.

        The mapping stays the same object until a document of the kind changes, and so does each document:
        `is` tells whether anything is new.
        """
        found = self._seen(kind)
        return found if found is not None else self._read(kind)

    def grouped(self, kind: Kind[T], field: str) -> Mapping[Any, list[T]]:
        """The documents of a kind grouped by a field's value, read-only; computed once after each change."""
        view: View = self.view(kind)
        known = self._groups.get((kind, field))
        if known is None or known[0] is not view:
            groups: dict[Any, list[Any]] = {}
            for document in view.values():
                groups.setdefault(document.get(field), []).append(document)
            known = self._groups[kind, field] = (view, groups)
        return known[1]

    def _seen(self, kind: str) -> View | None:
        views = self._own if self._mine() else self._views
        return (views or {}).get(kind)

    def _read(self, kind: str) -> View:
        with self._lock:
            views = self._views if self._own is None else self._own
            if kind not in views:
                rows = self._db.execute(
                    "SELECT id, document FROM resource WHERE kind = ? ORDER BY id", (kind,)
                )
                views[kind] = {name: frozen(json.loads(text)) for name, text in rows}
            return views[kind]

    def get(self, kind: Kind[T], id: str) -> T | None:
        """The document, or None. A copy: change it, then `put` it."""
        if (view := self._seen(kind)) is not None:
            document: T | None = thawed(view.get(id))
            return document
        return self.stored(kind, id)

    def stored(self, kind: Kind[T], id: str) -> T | None:
        """The document as it is in the file now, even if another process has written it."""
        with self._lock:
            row = self._db.execute(
                "SELECT document FROM resource WHERE kind = ? AND id = ?", (kind, id)
            ).fetchone()
        return json.loads(row[0]) if row else None

    def all(self, kind: Kind[T]) -> list[T]:
        """Every document of a kind, ordered by id; copies, as with `get`."""
        if (view := self._seen(kind)) is not None:
            return [thawed(document) for document in view.values()]
        with self._lock:
            rows = self._db.execute(
                "SELECT document FROM resource WHERE kind = ? ORDER BY id", (kind,)
            ).fetchall()
        return [json.loads(row[0]) for row in rows]

    def watch(self, kind: str, watcher: Watcher) -> None:
        """Call `watcher` in the transaction of each change to a document of this kind."""
        self._watchers[kind] = watcher

    def listen(self, listener: Listener) -> None:
        """Call `listener` with the changes of each committed transaction, for kinds that have been read."""
        self._listener = listener

    def put(self, kind: Kind[T], id: str, document: T) -> None:
        """Write a document; it replaces one of the same kind and id."""
        text = json.dumps(document)
        with self.transaction():
            self._db.execute(
                "INSERT INTO resource VALUES (?, ?, ?) "
                "ON CONFLICT (kind, id) DO UPDATE SET document = excluded.document",
                (kind, id, text),
            )
            self._changed(kind, id, document, text)

    def delete(self, kind: str, id: str) -> None:
        """Remove a document, if there is one."""
        with self.transaction():
            self._db.execute("DELETE FROM resource WHERE kind = ? AND id = ?", (kind, id))
            self._changed(kind, id, None, "")

    def _changed(self, kind: str, id: str, document: Any, text: str) -> None:
        assert self._own is not None, "documents change in transactions"
        if (view := self._own.get(kind)) is not None:
            if document is None:
                self._own[kind] = {key: value for key, value in view.items() if key != id}
            else:
                later = {**view, id: frozen(json.loads(text))}
                self._own[kind] = later if id in view else dict(sorted(later.items()))
        if (watcher := self._watchers.get(kind)) is not None:
            watcher(id, document)

    def add_event(self, at: str, document: Document) -> None:
        """Append to the event log. `at` is an ISO 8601 time in UTC."""
        with self._lock:
            self._db.execute("INSERT INTO event (at, document) VALUES (?, ?)", (at, json.dumps(document)))

    def events(self, after: int = 0) -> list[Document]:
        """The event log in order, after a given `sequence`; each event has its `sequence` and `at`."""
        with self._lock:
            rows = self._db.execute(
                "SELECT sequence, at, document FROM event WHERE sequence > ? ORDER BY sequence", (after,)
            ).fetchall()
        return [{"sequence": number, "at": at, **json.loads(document)} for number, at, document in rows]

    def last_events(self, count: int) -> list[Document]:
        """The newest `count` events of the log, oldest first, in the format of `events`."""
        with self._lock:
            rows = self._db.execute(
                "SELECT sequence, at, document FROM event ORDER BY sequence DESC LIMIT ?", (count,)
            ).fetchall()
        return [{"sequence": number, "at": at, **json.loads(document)} for number, at, document in rows[::-1]]

    def close(self) -> None:
        with self._lock:
            self._db.close()


def _changes(before: Mapping[str, View], after: Mapping[str, View]) -> list[Change]:
    found: list[Change] = []
    for kind, later in after.items():
        earlier = before.get(kind, later)
        if later is not earlier:
            pairs = ((earlier.get(name), later.get(name)) for name in {**earlier, **later})
            found += [(kind, old, new) for old, new in pairs if old is not new]
    return found


# Read-only JSON objects and arrays, which many threads share: trying to change one raises TypeError.


def _refuse(*_: object, **__: object) -> NoReturn:
    raise TypeError("This document is shared. Ask the store for a copy (`get`), change that, and `put` it.")


class FrozenObject(dict[str, Any]):
    """A JSON object; `{**it}` and `dict(it)` are copies whose top level may be changed."""

    __slots__ = ()
    __setitem__ = __delitem__ = __ior__ = _refuse
    clear = pop = popitem = setdefault = update = _refuse


class FrozenArray(list[Any]):
    __slots__ = ()
    __setitem__ = __delitem__ = __iadd__ = __imul__ = _refuse
    append = clear = extend = insert = pop = remove = reverse = sort = _refuse


def frozen(value: Any) -> Any:
    """A copy that is read-only at every level."""
    if isinstance(value, dict):
        return FrozenObject({key: frozen(each) for key, each in value.items()})
    if isinstance(value, list):
        return FrozenArray(map(frozen, value))
    return value


def thawed(value: Any) -> Any:
    """A copy that may be changed."""
    # Compares the class itself, because this runs for each value, and most are strings.
    if value.__class__ is FrozenObject:
        return {key: thawed(each) if each.__class__ in _FROZEN else each for key, each in value.items()}
    if value.__class__ is FrozenArray:
        return [thawed(each) if each.__class__ in _FROZEN else each for each in value]
    return value


_FROZEN = (FrozenObject, FrozenArray)
