"""Tracks resets of the binlog by the master user, which import scripts often do.

On Aurora, readers and backups don't use the binlog, so a reset doesn't affect them. Here both use it. So each reset
starts a new *generation*, which is recorded in the volume's `log.json` as soon as the backup detects it.

- The backup continues its own file numbering, and a restore replays one generation after another.
- Each reader stores its generation number in its data directory. A reader that has applied the whole previous
  generation moves on to the next one. Any other reader is cloned again (`readers.py`).
"""

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.layout import read_json
from aurora_lab.emulator.dataplane.mysql.binlog import (
    binlog_name,
    binlog_number,
    is_continuation,
    list_binlog_files,
)
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers


@dataclass(frozen=True, slots=True)
class BinlogGeneration:
    """The part of the writer's binlog between two resets."""

    number: int = 0
    shift: int = 0
    """The backup's file numbers minus the writer's."""
    ended: tuple[str, int] = ("", 0)
    """The writer's file and position at which the previous generation ended."""

    def archive_name(self, file: Path) -> str:
        """Return the backup's name for one of the writer's files."""
        return binlog_name(binlog_number(file.name) + self.shift)

    def writer_name(self, archive_name: str) -> str:
        """Return the writer's name for one of the backup's files."""
        return binlog_name(binlog_number(archive_name) - self.shift)


def current_generation(servers: MySqlServers) -> BinlogGeneration:
    """Return the generation that `detect_generation` last recorded."""
    stored = read_json(servers.layout.volume / "log.json")
    if not stored:
        return BinlogGeneration()
    return BinlogGeneration(stored["number"], stored["shift"], tuple(stored["ended"]))


def detect_generation(servers: MySqlServers, archived: Sequence[Path]) -> BinlogGeneration:
    """Return the current generation. Record a new one if the writer's binlog doesn't continue the archived files."""
    generation = current_generation(servers)
    writer_files = [file for file in list_binlog_files(servers.layout.seed) if file.stat().st_size]
    if not writer_files or not archived:
        return generation
    archived_copy = archived[-1].with_name(generation.archive_name(writer_files[0]))
    is_not_older = generation.archive_name(writer_files[-1]) >= archived[-1].name
    if is_not_older and (not archived_copy.exists() or is_continuation(writer_files[0], archived_copy)):
        return generation
    newest = archived[-1]
    generation = BinlogGeneration(
        generation.number + 1,
        binlog_number(newest.name) + 1 - binlog_number(writer_files[0].name),
        (generation.writer_name(newest.name), newest.stat().st_size),
    )
    servers.runtime.write(servers.layout.volume / "log.json", format_json(asdict(generation)), flush=True)
    return generation


def read_reader_generation(data: Path) -> int:
    """Return the number of the generation that a reader's data directory belongs to."""
    try:
        return int((data / "era").read_text(encoding="ascii"))
    except FileNotFoundError:
        return 0


def write_reader_generation(servers: MySqlServers, data: Path, generation: BinlogGeneration) -> None:
    servers.runtime.write(data / "era", str(generation.number), flush=True)
