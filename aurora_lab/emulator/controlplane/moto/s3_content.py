"""Keeps the content of S3 objects in files, so that a request costs only the bytes that it moves."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from pathlib import Path
from typing import Any

_is_lazy = ContextVar("is_lazy", default=False)


@contextmanager
def lazy_content() -> Iterator[None]:
    """Make the `value` of a stored object a `LazyContent`, for code of moto's that only takes a slice of it."""
    token = _is_lazy.set(True)
    try:
        yield
    finally:
        _is_lazy.reset(token)


@dataclass(frozen=True, slots=True)
class LazyContent:
    """Stands in for bytes, and reads only the slices that are taken."""

    path: Path
    start: int
    size: int

    def __len__(self) -> int:
        return self.size

    def __getitem__(self, part: slice) -> bytes:
        begin, end, _ = part.indices(self.size)
        with self.path.open("rb") as file:
            file.seek(self.start + begin)
            return file.read(max(0, end - begin))


class ContentFile:
    """Replaces moto's buffer for an object's content. It holds neither the content nor an open file."""

    def __init__(self, path: Path, start: int, size: int) -> None:
        self._content = LazyContent(path, start, size)
        self._offset = 0

    def seek(self, offset: int) -> None:
        self._offset = offset

    def read(self, size: int = -1) -> bytes | LazyContent:
        if size < 0 and not self._offset and _is_lazy.get():
            return self._content
        data = self._content[self._offset : None if size < 0 else self._offset + size]
        self._offset += len(data)
        return data

    def close(self) -> None:
        """Do nothing: the file is removed only after the object's deletion is committed."""


class PartFile(ContentFile):
    """The content of one part of an unfinished upload. It has no record, and ends with the upload."""

    def close(self) -> None:
        self._content.path.unlink(missing_ok=True)


class JoinedParts:
    """Stands in for the buffer of a completed upload until its content is stored."""

    def __init__(self, parts: Sequence[Any]) -> None:
        self.buffers = [part._value_buffer for part in parts]

    def close(self) -> None:
        """Do nothing: the upload owns the parts."""
