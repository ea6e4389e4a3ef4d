"""Applies backpressure to a graded cell's output, so that it can't pile up in the kernel's memory."""

from ipykernel.iostream import OutStream

MAX_UNSENT_CHARACTERS = 500_000
"""ZeroMQ queues up to 1,000 messages. With this limit per message, a full queue fits into a kernel's memory."""


class BackpressureStream(OutStream):
    """A kernel's stdout or stderr. ipykernel's own stream batches 0.2 s of writes into one message of any size."""

    _unsent_characters = 0

    def write(self, string: str) -> int:
        """Write `string`, and block for a flush if too much output is unsent."""
        written = super().write(string) or 0
        self._unsent_characters += len(string)
        if self._unsent_characters > MAX_UNSENT_CHARACTERS:
            self._unsent_characters = 0
            self.flush()  # type: ignore[no-untyped-call]
        return written
