"""Repairs the scripts of the lab's virtual environment after its folder was moved or renamed.

Each script names its Python by an absolute path. uv notices a move, but reinstalls only the project itself.
"""

import re
import shlex
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically

_HEADER = re.compile(r"""#!/bin/sh\n'''exec' (?P<quoted>.+) "\$0" "\$@"\n' '''\n|#!(?P<plain>/\S+)\n""")
"""Installers write the first form if the path is long or has a space."""
_MAX_HEADER_BYTES = 4096


def find_former_python(script: Path) -> Path | None:
    """Return the Python that a script of a virtual environment names, if that no longer exists."""
    if not (script.parent.parent / "pyvenv.cfg").is_file():
        return None
    python = _read_interpreter(script)
    return python if python and not python.exists() else None


def repair_scripts(folder: Path) -> None:
    """If the interpreter of `aws` is gone, repoint all scripts that use it to `sys.executable`. Raises OSError."""
    if (former := find_former_python(folder / "aws")) is None:
        return
    header = f"#!/bin/sh\n'''exec' {shlex.quote(sys.executable)} \"$0\" \"$@\"\n' '''\n"
    # `aws` goes last, so that an interrupted repair is repeated.
    for script in sorted(_find_scripts(folder, former.parent), key=lambda path: path.name == "aws"):
        text = _HEADER.sub(lambda _: header, script.read_text(encoding="utf-8"), count=1)
        write_atomically(script, text, mode=script.stat().st_mode & 0o777)


def _find_scripts(folder: Path, former_folder: Path) -> Iterator[Path]:
    for script in folder.iterdir():
        python = None if script.is_symlink() else _read_interpreter(script)
        if python and python.parent == former_folder:
            yield script


def _read_interpreter(script: Path) -> Path | None:
    with suppress(OSError, ValueError), script.open("rb") as file:
        if match := _HEADER.match(file.read(_MAX_HEADER_BYTES).decode(errors="replace")):
            python = Path(match["plain"] or shlex.split(match["quoted"])[0])
            return python if python.is_absolute() else None  # a relocatable script computes the path
    return None
