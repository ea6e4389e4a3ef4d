"""The region's document store: one SQLite file, changed only in transactions.

Every resource is one JSON document, keyed by kind and id. SQLite in WAL mode keeps the last committed transaction
intact after a `kill -9`. That also holds after a power cut, because each transaction is flushed.

    to read documents        `view`: parsed once per change, shared by all threads, and never blocks
    to change a document     `get` or `all`, which return copies, then `put`
    to react to changes      `set_write_hook` inside the transaction, or `set_commit_listener` after it
"""

import json
import sqlite3
import threading
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from types import NoneType
from typing import TYPE_CHECKING, Any, NoReturn

from aurora_lab.common.type_aliases import Document as Document  # noqa: PLC0414 - re-exported

WriteHook = Callable[[str, Any], None]
"""Receives a document's id and its new content, or None if it was deleted."""
DocumentView = Mapping[str, Any]
"""The documents of one kind by id, sorted by id."""
DocumentChange = tuple[str, Any, Any]
"""A document's kind, and its content before and after a change. None means that it didn't or doesn't exist."""
CommitListener = Callable[[Sequence[DocumentChange]], None]
SCHEMA_VERSION = 2
"""The format of a region's state. To raise it, see docs/contributing/stored-formats.md."""
SCHEMA = """
CREATE TABLE IF NOT EXISTS resource (
    kind TEXT NOT NULL, id TEXT NOT NULL, document TEXT NOT NULL, PRIMARY KEY (kind, id)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS event (
    sequence INTEGER PRIMARY KEY AUTOINCREMENT, at TEXT NOT NULL, document TEXT NOT NULL
);
"""
EVENT_RETENTION_DAYS = 14
"""As on AWS (API `DescribeEvents`)."""
PRUNE_EVENTS_SQL = """
DELETE FROM event WHERE sequence < (
    SELECT sequence FROM event WHERE at >= strftime('%Y-%m-%dT%H:%M:%fZ', ?, ? || ' days') ORDER BY sequence LIMIT 1
)
"""
SELECT_EVENTS_SQL = """
SELECT sequence, at, document FROM event
WHERE sequence > :after AND at BETWEEN coalesce(:start, at) AND coalesce(:end, at)
    AND (:source_type IS NULL OR json_extract(document, '$.SourceType') = :source_type)
    AND (:source IS NULL OR json_extract(document, '$.SourceIdentifier') = lower(:source))
    AND (:categories IS NULL OR EXISTS (
        SELECT 1 FROM json_each(document, '$.EventCategories') JOIN json_each(:categories) USING (value)
    ))
    AND (:text IS NULL OR instr(
        lower(json_extract(document, '$.SourceIdentifier') || char(10) || json_extract(document, '$.Message')),
        lower(:text)
    ))
"""
"""`categories` is a JSON array, of which an event needs one. `text` is looked for in the source and the message."""


class Kind[T](str):
    """The name of a kind of document. The type parameter tells the type checker the document's fields."""

    if TYPE_CHECKING:
        # A mutable attribute makes `T` invariant. Otherwise, `put` would accept a document of any kind.
        document: T


USER = "user"
"""The author of every request that doesn't come from a lesson's own cell."""
CURRENT_AUTHOR: ContextVar[str] = ContextVar("author", default="")


@contextmanager
def created_by(author: str) -> Iterator[None]:
    """Attribute this thread's changes in the block to an author (`state/authors.py`) or, with "", to the region."""
    token = CURRENT_AUTHOR.set(author)
    try:
        yield
    finally:
        CURRENT_AUTHOR.reset(token)


def pick_fields(document: Mapping[str, Any], names: Iterable[str]) -> Any:
    """Return the named fields of a document, omitting those that are missing or None."""
    return {name: document[name] for name in names if document.get(name) is not None}


class StateFileError(Exception):
    """The state file can't be used. The message says what to do."""


class Store:
    """Stores documents by kind and id, and the event log. Thread-safe.

    Raises StateFileError if the file is damaged, has a newer format, or isn't writable.
    """

    def __init__(self, path: Path, *, flush: bool = True) -> None:
        """Without `flush`, a power cut may lose the latest changes. Use that only if the region is never restarted."""
        self.path = path
        self._flush = flush
        self._lock = threading.RLock()
        self.before_change: Callable[[str, str, Any], None] = lambda _kind, _id, _document: None
        """Called inside the transaction, with a document's kind, id and new content, or None for a deletion."""
        self._write_hooks: dict[str, WriteHook] = {}
        self._commit_listener: CommitListener = lambda _changes: None
        self._views: dict[str, DocumentView] = {}
        """The committed documents of each kind that has been read. Views are replaced, never mutated."""
        self._groups: dict[tuple[str, str], tuple[DocumentView, Mapping[Any, list[Any]]]] = {}
        self._uncommitted_views: dict[str, DocumentView] | None = None
        """Like `_views`, but including the changes of the open transaction."""
        self._transaction_thread = 0
        """The id of the thread that has a transaction open, or 0."""
        self._after_commit: dict[Callable[[], None], None] = {}
        try:
            self._db = sqlite3.connect(path, autocommit=True, check_same_thread=False, timeout=10.0)
            try:
                self._initialize()
            except BaseException:
                self._db.close()
                raise
        except sqlite3.Error as error:
            raise StateFileError(
                f"The region's state file {path} cannot be used ({error}). "
                "Run `aurora-lab reset` to start afresh (it keeps the old folder as a backup), "
                "or choose another home with --home."
            ) from error

    def _initialize(self) -> None:
        """Verify the file and create the schema. Raises StateFileError or sqlite3.Error."""
        self._db.execute("PRAGMA journal_mode = WAL")
        # Flush each change, because losing a cluster's document in a power cut would orphan its data.
        self._db.execute(f"PRAGMA synchronous = {'FULL' if self._flush else 'OFF'}")
        integrity = self._db.execute("PRAGMA quick_check").fetchone()[0]
        if integrity != "ok":
            raise sqlite3.DatabaseError(integrity)
        with self.transaction():
            self.version: int = self._db.execute("PRAGMA user_version").fetchone()[0] or SCHEMA_VERSION
            """The file's format when it was opened. Only `Region` migrates it: another process may be using it."""
            if self.version > SCHEMA_VERSION:
                raise StateFileError(
                    f"{self.path} was written by a newer aurora-lab. Update aurora-lab, "
                    "or choose another home with --home."
                )
            self._db.executescript(f"{SCHEMA} PRAGMA user_version = {self.version};")

    def serialize(self) -> bytes:
        """Return a copy of the file, including the commits that are still in its WAL."""
        with self._lock:
            return self._db.serialize()

    def run_script(self, script: str) -> None:
        """Run SQL statements in a transaction. Hooks and listeners don't see their changes."""
        with self.transaction():
            self._db.executescript(script)
            self._uncommitted_views = {}

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Commit all changes of the block atomically, or roll them back if it raises.

        Transactions may be nested, and only the outermost one commits. One thread at a time can have one open.
        """
        with self._lock:
            if self._uncommitted_views is not None:
                yield
                return
            self._db.execute("BEGIN IMMEDIATE")
            before = self._views
            self._uncommitted_views = dict(before)
            self._transaction_thread = threading.get_ident()
            try:
                yield
                self._db.execute("COMMIT")
                self._views = self._uncommitted_views
                callbacks = list(self._after_commit)
            except BaseException:
                if self._db.in_transaction:
                    self._db.execute("ROLLBACK")
                raise
            finally:
                self._uncommitted_views = None
                self._transaction_thread = 0
                self._after_commit.clear()
            changes = _diff_views(before, self._views)
        if changes:
            self._commit_listener(changes)
        for callback in callbacks:
            callback()

    def _in_own_transaction(self) -> bool:
        return self._transaction_thread == threading.get_ident()

    def after_commit(self, callback: Callable[[], None]) -> None:
        """Run `callback` after this thread's transaction commits, or now if none is open. Duplicates run only once."""
        if self._in_own_transaction():
            self._after_commit[callback] = None
        else:
            callback()

    @property
    def change_count(self) -> int:
        """A counter that grows with each change. If it hasn't changed, no document has."""
        with self._lock:
            return self._db.total_changes

    def view[T](self, kind: Kind[T]) -> Mapping[str, T]:
        """Return all documents of a kind by id, read-only. Changing one raises TypeError.

        The same mapping and document objects are returned until they change, so comparing with `is` detects changes.
        """
        cached = self._cached_view(kind)
        return cached if cached is not None else self._load_view(kind)

    def group_by[T](self, kind: Kind[T], field: str) -> Mapping[Any, list[T]]:
        """Return a kind's documents grouped by a field's value, read-only. Cached until the next change."""
        view: DocumentView = self.view(kind)
        cached = self._groups.get((kind, field))
        if cached is None or cached[0] is not view:
            groups: dict[Any, list[Any]] = {}
            for document in view.values():
                groups.setdefault(document.get(field), []).append(document)
            cached = self._groups[kind, field] = (view, groups)
        return cached[1]

    def _cached_view(self, kind: str) -> DocumentView | None:
        views = self._uncommitted_views if self._in_own_transaction() else self._views
        return (views or {}).get(kind)

    def _load_view(self, kind: str) -> DocumentView:
        with self._lock:
            views = self._views if self._uncommitted_views is None else self._uncommitted_views
            if kind not in views:
                rows = self._db.execute(
                    "SELECT id, document FROM resource WHERE kind = ? ORDER BY id", (kind,)
                )
                views[kind] = {name: frozen_copy(json.loads(text)) for name, text in rows}
            return views[kind]

    def get[T](self, kind: Kind[T], id: str) -> T | None:
        """Return a mutable copy of the document, or None. Call `put` to store changes to it."""
        if (view := self._cached_view(kind)) is not None:
            document: T | None = mutable_copy(view.get(id))
            return document
        return self.get_uncached(kind, id)

    def get_uncached[T](self, kind: Kind[T], id: str) -> T | None:
        """Read the document from the file, so that changes by other processes are visible."""
        with self._lock:
            row = self._db.execute(
                "SELECT document FROM resource WHERE kind = ? AND id = ?", (kind, id)
            ).fetchone()
        return json.loads(row[0]) if row else None

    def all[T](self, kind: Kind[T]) -> list[T]:
        """Return mutable copies of all documents of a kind, ordered by id."""
        if (view := self._cached_view(kind)) is not None:
            return [mutable_copy(document) for document in view.values()]
        with self._lock:
            rows = self._db.execute(
                "SELECT document FROM resource WHERE kind = ? ORDER BY id", (kind,)
            ).fetchall()
        return [json.loads(row[0]) for row in rows]

    def set_write_hook(self, kind: str, hook: WriteHook) -> None:
        """Call `hook` inside the transaction of each change to a document of this kind."""
        self._write_hooks[kind] = hook

    def set_commit_listener(self, listener: CommitListener) -> None:
        """Call `listener` with the changes of each committed transaction.

        Only changes to kinds with a cached view are reported.
        """
        self._commit_listener = listener

    def put[T](self, kind: Kind[T], id: str, document: T) -> None:
        """Insert or replace a document."""
        text = json.dumps(document)
        with self.transaction():
            self.before_change(kind, id, document)
            self._db.execute(
                "INSERT INTO resource VALUES (?, ?, ?) "
                "ON CONFLICT (kind, id) DO UPDATE SET document = excluded.document",
                (kind, id, text),
            )
            self._record_change(kind, id, document, text)

    def delete(self, kind: str, id: str) -> None:
        """Remove a document, if there is one."""
        with self.transaction():
            self.before_change(kind, id, None)
            self._db.execute("DELETE FROM resource WHERE kind = ? AND id = ?", (kind, id))
            self._record_change(kind, id, None, "")

    def _record_change(self, kind: str, id: str, document: Any, text: str) -> None:
        assert self._uncommitted_views is not None, "documents change in transactions"
        if (view := self._uncommitted_views.get(kind)) is not None:
            if document is None:
                self._uncommitted_views[kind] = {key: value for key, value in view.items() if key != id}
            else:
                updated = {**view, id: frozen_copy(json.loads(text))}
                self._uncommitted_views[kind] = updated if id in view else dict(sorted(updated.items()))
        if (hook := self._write_hooks.get(kind)) is not None:
            hook(id, document)

    def add_event(self, at: str, document: Document) -> None:
        """Append to the event log, and prune it. `at` is an ISO 8601 time in UTC."""
        with self._lock:
            self._db.execute("INSERT INTO event (at, document) VALUES (?, ?)", (at, json.dumps(document)))
            self._db.execute(PRUNE_EVENTS_SQL, (at, -EVENT_RETENTION_DAYS))

    def events(self, after: int = 0, count: int = -1, **filters: str | None) -> list[Document]:
        """Return up to `count` events after the sequence number `after`, in order. Each has its `sequence` and `at`.

        `filters` are the parameters of `SELECT_EVENTS_SQL`.
        """
        return self._select_events("", after=after, count=count, **filters)

    def last_events(self, count: int, **filters: str | None) -> list[Document]:
        """Return the newest `count` events, oldest first, in the format of `events`."""
        return self._select_events("DESC", after=0, count=count, **filters)[::-1]

    def _select_events(self, order: str, **parameters: object) -> list[Document]:
        with self._lock:
            query = f"{SELECT_EVENTS_SQL} ORDER BY sequence {order} LIMIT :count"
            rows = self._db.execute(query, defaultdict(NoneType, parameters)).fetchall()
        return [{"sequence": number, "at": at, **json.loads(document)} for number, at, document in rows]

    def delete_events(self, since: str, sources: Collection[str]) -> None:
        """Delete the events of these source identifiers that are later than the ISO 8601 time `since`."""
        with self.transaction():
            self._db.executemany(
                "DELETE FROM event WHERE at > ? AND json_extract(document, '$.SourceIdentifier') = ?",
                [(since, source) for source in sources],
            )

    def close(self) -> None:
        with self._lock:
            self._db.close()


def _diff_views(
    before: Mapping[str, DocumentView], after: Mapping[str, DocumentView]
) -> list[DocumentChange]:
    changes: list[DocumentChange] = []
    for kind, new_view in after.items():
        old_view = before.get(kind, new_view)
        if new_view is not old_view:
            pairs = ((old_view.get(name), new_view.get(name)) for name in {**old_view, **new_view})
            changes += [(kind, old, new) for old, new in pairs if old is not new]
    return changes


def _reject_mutation(*_: object, **__: object) -> NoReturn:
    raise TypeError(
        "This document is shared and read-only. Call the store's `get` for a copy, change that, and `put` it."
    )


class FrozenObject(dict[str, Any]):
    """A read-only JSON object that threads can share. `dict(obj)` and `{**obj}` make shallow, mutable copies."""

    __slots__ = ()
    __setitem__ = __delitem__ = __ior__ = _reject_mutation
    clear = pop = popitem = setdefault = update = _reject_mutation


class FrozenArray(list[Any]):
    """A read-only JSON array that threads can share."""

    __slots__ = ()
    __setitem__ = __delitem__ = __iadd__ = __imul__ = _reject_mutation
    append = clear = extend = insert = pop = remove = reverse = sort = _reject_mutation


def frozen_copy(value: Any) -> Any:
    """Return a deep copy of a JSON value that raises TypeError on any change."""
    if isinstance(value, dict):
        return FrozenObject({key: frozen_copy(item) for key, item in value.items()})
    if isinstance(value, list):
        return FrozenArray(map(frozen_copy, value))
    return value


def mutable_copy(value: Any) -> Any:
    """Return a deep, mutable copy of a frozen value."""
    # Comparing classes is faster than isinstance. This runs for every value, and most are strings.
    if value.__class__ is FrozenObject:
        return {
            key: mutable_copy(item) if item.__class__ in _FROZEN_TYPES else item
            for key, item in value.items()
        }
    if value.__class__ is FrozenArray:
        return [mutable_copy(item) if item.__class__ in _FROZEN_TYPES else item for item in value]
    return value


_FROZEN_TYPES = (FrozenObject, FrozenArray)
