"""Shows a drill's progress: as a bar in a terminal, and as plain lines elsewhere."""

from collections.abc import Iterator
from contextlib import contextmanager

from rich.console import Console
from rich.progress import BarColumn, Progress, SpinnerColumn, TextColumn
from rich.table import Column

from aurora_lab.testing.drill.options import FaultProgress

BAR_WIDTH = 12


class DrillProgress:
    def __init__(self, console: Console) -> None:
        self._console = console
        self._bar = Progress(
            SpinnerColumn(),
            BarColumn(BAR_WIDTH),
            TextColumn("{task.description}", markup=False, table_column=Column(ratio=1)),
            console=console,
            transient=True,
            expand=True,
            disable=not console.is_terminal,
        )
        self._task = self._bar.add_task("starting", total=None)

    def show_step(self, text: str) -> None:
        self._bar.update(self._task, description=text)
        if not self._console.is_terminal:
            self._console.print(text, markup=False, emoji=False)

    def show_fault(self, fault: FaultProgress) -> None:
        self._bar.update(self._task, completed=fault.number - 1, total=fault.total)
        left = ""
        if fault.seconds_left is not None:
            minutes, seconds = divmod(round(fault.seconds_left), 60)
            left = f", about {minutes}:{seconds:02} left"
        target = ", ".join(filter(None, [fault.incident, fault.position]))
        self.show_step(f"fault {fault.number} of {fault.total}{left}: {target}")

    @contextmanager
    def running(self) -> Iterator[None]:
        self._bar.start()
        try:
            yield
        finally:
            self._bar.live.stop()

    @contextmanager
    def hidden(self) -> Iterator[None]:
        """While the bar is shown, it redirects standard output to its own stream."""
        self._bar.live.stop()
        yield
        self._bar.start()
