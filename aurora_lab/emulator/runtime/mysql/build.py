"""Compiles the library for MySQL servers. `runtime/rebuild.py` calls this with the pinned compiler."""

import hashlib
import re
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from aurora_lab.emulator.runtime.mysql.libraries import SOURCE_FOLDER

TARGETS = {"linux-x86_64": "x86_64-linux-gnu.2.17", "linux-aarch64": "aarch64-linux-gnu.2.17"}
COMPILER_FLAGS = [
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


def source_digest(name: str) -> str:
    """Return the digest of a library's source and headers, which is embedded in the library."""
    source = (SOURCE_FOLDER / f"{name}.c").read_bytes()
    headers = [
        (SOURCE_FOLDER / file.decode()).read_bytes() for file in re.findall(rb'#include "(.+)"', source)
    ]
    return hashlib.sha256(b"".join([source, *headers])).hexdigest()[:16]


def compile_libraries(zig: Callable[[Sequence[str], Path], None], output: Path) -> Iterator[Path]:
    """Compile for each of TARGETS into the folder `output`."""
    for system, target in TARGETS.items():
        library = output / f"aurora-{system}.so"
        options = [f"--target={target}", *COMPILER_FLAGS, f'-DSOURCE="{source_digest("aurora")}"']
        zig(["cc", *options, "-o", str(library), "aurora.c"], SOURCE_FOLDER)
        yield library
