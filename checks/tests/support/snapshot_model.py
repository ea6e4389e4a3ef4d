"""What snapshot isolation with first-committer-wins means, in a few lines: the oracle for random histories."""

from __future__ import annotations

from dataclasses import dataclass, field

Rows = dict[int, int]


@dataclass
class Table:
    """A table of keys and values, and when each key was written last."""

    rows: Rows = field(default_factory=dict)
    written: dict[int, int] = field(default_factory=dict)
    commits: int = 0


class Block:
    """A transaction from BEGIN to COMMIT."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self._since = table.commits
        self._before = dict(table.rows)
        self.rows = dict(table.rows)
        self._touched: set[int] = set()
        self._locked: set[int] = set()

    def write(self, key: int, value: int | None) -> None:
        self._touched.add(key)
        if value is None:
            self.rows.pop(key, None)
        else:
            self.rows[key] = value

    def lock(self, key: int) -> None:
        """Read a row with FOR UPDATE."""
        if key in self.rows:
            self._locked.add(key)

    def commit(self) -> bool:
        """Whether it succeeds: nobody has committed a write of these rows since BEGIN."""
        # A row that came and went again within the transaction was never there.
        changed = {key for key in self._touched if key in self.rows or key in self._before}
        looked_at = changed | {key for key in self._locked if key in self._before}
        table = self._table
        if any(table.written.get(key, 0) > self._since for key in looked_at):
            return False
        if changed:
            table.commits += 1
        for key in changed:
            table.written[key] = table.commits
            table.rows.pop(key, None)
            if key in self.rows:
                table.rows[key] = self.rows[key]
        return True
