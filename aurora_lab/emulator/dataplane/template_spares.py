"""Spare copies of the template, so that creating a volume or a reader only takes a rename.

Copying the template takes longer than starting a server. Spares are created in the background, shortly after the last
one was taken, and only while the disk has room. A copy under a final name (`NAME.spare-1`) is complete; one with
`.new-` in its name is left over from an interrupted attempt. Spares are optional: without one, the template is copied.
They aren't flushed, so those from an earlier boot of the machine are removed.
"""

import logging
import secrets
import shutil
import threading
from pathlib import Path

from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import ToolError

log = logging.getLogger(__name__)


SPARE_COUNT = 3
"""Enough for a writer and two readers. Each takes 30 MB of disk."""
REFILL_DELAY_SECONDS = 1.0
"""The delay between taking a spare and creating more, because copying competes for CPU and disk."""
MIN_FREE_DISK_BYTES = 2 * 1024**3


class TemplateSparePool:
    """The spare copies of one template. Thread-safe."""

    def __init__(
        self, template: PostgreSqlTemplate, count: int = SPARE_COUNT, delay: float = REFILL_DELAY_SECONDS
    ) -> None:
        self._template = template
        self._count = count
        self._delay = delay
        self.fills_at_start = True
        """Otherwise, the first spares are created after the first copy."""
        self._wake = threading.Event()
        self._closed = threading.Event()
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        """Start creating spares in the background. The template must exist."""
        self._template.take_spare = self.take
        self._thread = threading.Thread(target=self._run, name="aurora-lab-spares", daemon=True)
        if self.fills_at_start:
            self._wake.set()
        self._thread.start()

    def take(self, target: Path) -> bool:
        """Rename a spare copy to `target`, on the same disk. Return False if there is none."""
        if self._thread is None:
            return False
        self._wake.set()
        for number in range(self._count):
            try:
                self._spare_path(number).rename(target)
            except OSError:  # missing, or just taken
                continue
            return True
        return False

    def close(self) -> None:
        """Stop creating spares, and wait for a copy that is in progress."""
        self._closed.set()
        self._wake.set()
        if self._thread is not None:
            self._thread.join()

    def _spare_path(self, number: int) -> Path:
        folder = self._template.ensure_data_dir().parent
        return folder.with_name(f"{folder.name}.spare-{processes.boot_id()[:8]}{number}")

    def _run(self) -> None:
        try:
            self._remove_stale_spares()
            while not self._closed.is_set():
                self._wake.wait()
                self._wake.clear()
                if self._closed.wait(self._delay):
                    return
                if not self._wake.is_set():
                    self._refill()
        except (OSError, ToolError) as error:
            # Spares are optional, so a full disk, for example, isn't fatal.
            log.warning("Stopped creating spare copies of the template: %s", error)

    def _refill(self) -> None:
        runtime = self._template.runtime
        for number in range(self._count):
            path = self._spare_path(number)
            if self._closed.is_set() or self._wake.is_set():
                return
            if path.exists() or shutil.disk_usage(path.parent).free < MIN_FREE_DISK_BYTES:
                continue
            temp_dir = path.with_name(f"{path.name}.new-{secrets.token_hex(4)}")
            runtime.copy_tree(self._template.ensure_data_dir(), temp_dir)
            temp_dir.rename(path)

    def _remove_stale_spares(self) -> None:
        """Remove leftovers of interrupted attempts, and spares of other templates and boots."""
        current_prefix = self._spare_path(0).name[:-1]
        for path in self._template.folder.glob("*.spare-*"):
            if ".new-" in path.name or not path.name.startswith(current_prefix):
                self._template.runtime.remove_tree(path)
