"""Makes a process's new files private, except for the bytecode that Python writes next to shared modules."""

import os
from contextlib import suppress
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any

PRIVATE_UMASK = 0o077


def set_private_umask() -> None:
    """Set the umask to 077. Bytecode keeps the permissions that the previous umask would have given it.

    Other users of the environment fail on a `__pycache__` that they can't read, because some libraries list their
    own folders.
    """
    previous = os.umask(PRIVATE_UMASK)
    write_bytecode = SourceFileLoader.set_data

    def write_shared_bytecode(loader: SourceFileLoader, path: str, data: Any, *, _mode: int = 0o666) -> None:
        file = Path(path)
        with suppress(OSError):
            file.parent.mkdir()
            file.parent.chmod(0o777 & ~previous)
        write_bytecode(loader, path, data, _mode=_mode)
        with suppress(OSError):
            file.chmod(_mode & 0o666 & ~previous)

    SourceFileLoader.set_data = write_shared_bytecode  # type: ignore[assignment, method-assign]
    # Python children inherit the umask, but not the replaced method.
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
