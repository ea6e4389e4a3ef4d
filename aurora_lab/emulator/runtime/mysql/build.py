"""How the libraries for MySQL's servers are compiled. `runtime/rebuild.py` runs this with the pinned compiler."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from aurora_lab.emulator.runtime.mysql.libraries import NAMES, SOURCES

TARGETS = {"linux-x86_64": "x86_64-linux-gnu.2.17", "linux-aarch64": "aarch64-linux-gnu.2.17"}
OPTIONS = [
    "-shared",
    "-fPIC",
    "-O2",
    "-g0",
    "-s",
    "-fno-sanitize=all",
    "-fno-stack-protector",
    "-Wall",
    "-Werror",
]


def digest(name: str) -> str:
    """The digest of a library's source with its headers, which the library contains."""
    source = (SOURCES / f"{name}.c").read_bytes()
    headers = [(SOURCES / file.decode()).read_bytes() for file in re.findall(rb'#include "(.+)"', source)]
    return hashlib.sha256(b"".join([source, *headers])).hexdigest()[:16]


def build(zig: Callable[[Sequence[str], Path], None], output: Path) -> Iterator[Path]:
    """Compile each library for each of TARGETS into the folder `output`."""
    for name in NAMES:
        for system, target in TARGETS.items():
            library = output / f"{name}-{system}.so"
            options = [f"--target={target}", *OPTIONS, f'-DSOURCE="{digest(name)}"']
            zig(["cc", *options, "-o", str(library), f"{name}.c"], SOURCES)
            yield library
