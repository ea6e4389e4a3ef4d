"""Stops one of Jupyter's saves halfway."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from jupyter_server.services.contents.fileio import atomic_writing


@contextmanager
def in_the_middle_of_a_save(path: Path) -> Iterator[None]:
    content = path.read_bytes()
    with atomic_writing(str(path), text=False) as file:
        file.write(content[: len(content) // 2])
        file.flush()
        yield
        file.write(content[len(content) // 2 :])
