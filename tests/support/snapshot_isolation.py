"""A reference model of snapshot isolation with first-committer-wins. It is the oracle for random histories."""

from dataclasses import dataclass, field

Rows = dict[int, int]


@dataclass
class ModelTable:
    """A table of keys and values, with the number of the last commit that wrote each key."""

    rows: Rows = field(default_factory=dict)
    last_commit: dict[int, int] = field(default_factory=dict)
    commits: int = 0


class ModelTransaction:
    """A transaction from BEGIN to COMMIT."""

    def __init__(self, table: ModelTable) -> None:
        self._table = table
        self._start_commit = table.commits
        self._snapshot = dict(table.rows)
        self.rows = dict(table.rows)
        self._written: set[int] = set()
        self._locked: set[int] = set()

    def write(self, key: int, value: int | None) -> None:
        self._written.add(key)
        if value is None:
            self.rows.pop(key, None)
        else:
            self.rows[key] = value

    def lock(self, key: int) -> None:
        """Read a row with FOR UPDATE."""
        if key in self.rows:
            self._locked.add(key)

    def commit(self) -> bool:
        """Commit and return True, unless another transaction has committed a write to these rows since BEGIN."""
        # A row that was inserted and deleted within the transaction doesn't count.
        changed = {key for key in self._written if key in self.rows or key in self._snapshot}
        conflict_keys = changed | {key for key in self._locked if key in self._snapshot}
        table = self._table
        if any(table.last_commit.get(key, 0) > self._start_commit for key in conflict_keys):
            return False
        if changed:
            table.commits += 1
        for key in changed:
            table.last_commit[key] = table.commits
            table.rows.pop(key, None)
            if key in self.rows:
                table.rows[key] = self.rows[key]
        return True
