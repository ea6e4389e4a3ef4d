"""Replaces a file in one step, so that readers, a crash or a full disk never meet a partial one."""

import os
from pathlib import Path


def write_atomically(
    path: Path, content: str | bytes, *, mode: int | None = None, fsync: bool = False
) -> None:
    """Write a temporary file and rename it. Text is written as UTF-8. Raise OSError.

    The file never has more permissions than `mode`; without it, the umask decides. With `fsync`, a power cut leaves
    the old content or the new one, and not an empty file.
    """
    temporary = path.with_name(f".aurora-lab-{os.urandom(6).hex()}")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o666 if mode is None else mode)
    try:
        with os.fdopen(descriptor, "wb") as file:
            if mode is not None:
                os.fchmod(descriptor, mode)
            file.write(content.encode() if isinstance(content, str) else content)
            if fsync:
                file.flush()
                os.fsync(descriptor)
        temporary.replace(path)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise
