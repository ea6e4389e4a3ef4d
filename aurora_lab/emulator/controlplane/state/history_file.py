"""Stores bounded in-memory logs, such as a Region's metrics, so that they outlast its process.

A save appends only the entries that are new. The file is separate from the state file, because it is written often,
isn't flushed, and may be lost without harm to any resource.
"""

import json
import logging
import sqlite3
import zlib
from collections.abc import Callable, Mapping
from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple

from aurora_lab.emulator.controlplane.state.clock import iso_timestamp

log = logging.getLogger(__name__)

SCHEMA = """
CREATE TABLE IF NOT EXISTS file (created TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS batch (
    sequence INTEGER PRIMARY KEY, log TEXT NOT NULL, count INTEGER NOT NULL, length INTEGER NOT NULL,
    entries BLOB NOT NULL
);
CREATE INDEX IF NOT EXISTS batch_by_log ON batch (log, sequence, count);
"""
"""A batch has `count` entries as compressed JSON. `length` is that of its whole log when it was saved."""
TRIM_SQL = """
DELETE FROM batch WHERE log = :log AND sequence < (
    SELECT max(sequence) FROM (
        SELECT sequence, sum(count) OVER (ORDER BY sequence DESC) AS total FROM batch WHERE log = :log
    ) WHERE total >= :length
)
"""
MAX_BATCH_ENTRIES = 2000

Logs = Mapping[str, list[Any]]
"""Entries by the name of their log, oldest first. A name is a kind of entry, and optionally a space and a key."""


class Codec(NamedTuple):
    """Converts one kind of entry to a JSON value, and back."""

    encode: Callable[[Any], Any]
    decode: Callable[[Any], Any]


class HistoryFile:
    """Not thread-safe."""

    def __init__(self, path: Path, codecs: Mapping[str, Codec]) -> None:
        self._path = path
        self._codecs = codecs
        self._saved: Logs = {}
        self.created = iso_timestamp()
        """Entries from before this time may be missing."""

    def load(self) -> Logs:
        """Return the stored logs. A damaged file is deleted, and so is a log that is unknown or damaged."""
        try:
            self._saved = self._read()
        except (sqlite3.OperationalError, OSError) as error:
            log.warning("%s can't be opened: %s", self._path, error)
        except (sqlite3.DatabaseError, ValueError, TypeError) as error:
            log.warning("%s is damaged, and starts empty: %r", self._path, error)
            self._path.unlink()
            self.created = iso_timestamp()
        return self._saved

    def save(self, logs: Logs) -> None:
        """Make the file match `logs`. Entries must not change once they are in a log. Raises sqlite3.Error.

        A damaged or missing file is written again in full.
        """
        logs = {name: entries for name, entries in logs.items() if entries}
        try:
            self._save_changes(logs)
        except sqlite3.OperationalError:  # such as a full disk, which a new file wouldn't cure
            raise
        except sqlite3.DatabaseError as error:
            log.warning("%s is damaged, and is written again: %r", self._path, error)
            self._path.unlink()
            self._save_changes(logs)

    def _save_changes(self, logs: Logs) -> None:
        if not self._path.exists():
            self._saved = {}
        if logs == self._saved:
            return
        with closing(self._connect()) as database, database:
            for name in logs.keys() | self._saved.keys():
                self._save_log(database, name, logs.get(name, []))
        self._saved = logs

    def _save_log(self, database: sqlite3.Connection, name: str, entries: list[Any]) -> None:
        saved = self._saved.get(name, [])
        if entries == saved:
            return
        kept = _count_kept(saved, entries)
        if not kept:
            database.execute("DELETE FROM batch WHERE log = ?", (name,))
        encode = self._codecs[name.partition(" ")[0]].encode
        for start in range(kept, len(entries), MAX_BATCH_ENTRIES):
            batch = [encode(entry) for entry in entries[start : start + MAX_BATCH_ENTRIES]]
            database.execute(
                "INSERT INTO batch (log, count, length, entries) VALUES (?, ?, ?, ?)",
                (name, len(batch), len(entries), zlib.compress(json.dumps(batch).encode(), 3)),
            )
        database.execute(TRIM_SQL, {"log": name, "length": len(entries)})

    def _read(self) -> Logs:
        logs = {}
        with closing(self._connect()) as database, database:
            for (name,) in database.execute("SELECT DISTINCT log FROM batch").fetchall():
                query = "SELECT length, entries FROM batch WHERE log = ? ORDER BY sequence"
                batches = database.execute(query, (name,)).fetchall()
                try:
                    decode = self._codecs[name.partition(" ")[0]].decode
                    entries = [
                        decode(row) for _, data in batches for row in json.loads(zlib.decompress(data))
                    ]
                    logs[name] = entries[-batches[-1][0] :]
                except (zlib.error, ValueError, TypeError, LookupError) as error:
                    log.warning(
                        "the log %s in %s can't be read, and starts empty: %r", name, self._path, error
                    )
                    database.execute("DELETE FROM batch WHERE log = ?", (name,))
                    database.execute("UPDATE file SET created = ?", (self.created,))
            [self.created] = database.execute("SELECT created FROM file").fetchone()
        return logs

    def _connect(self) -> sqlite3.Connection:
        database = sqlite3.connect(self._path)
        try:
            database.executescript(f"PRAGMA synchronous = OFF; {SCHEMA}")
            with database:
                database.execute(
                    "INSERT INTO file SELECT ? WHERE NOT EXISTS (SELECT 1 FROM file)", (self.created,)
                )
        except BaseException:
            database.close()
            raise
        return database


def _count_kept(saved: list[Any], entries: list[Any]) -> int:
    """Return how many entries are saved already, or 0 if any were removed from elsewhere than the front."""
    for count in range(len(entries) - 1, 0, -1) if saved else ():
        if entries[count - 1] is saved[-1]:
            return count if entries[:count] == saved[-count:] else 0
    return 0
