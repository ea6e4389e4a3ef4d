"""How `rdsutils.c` is compiled. `runtime/rebuild.py` runs this with the pinned compiler and headers."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from aurora_lab.emulator.runtime.rdsutils import FOLDER, SOURCE

TARGETS = {"linux-x86_64": "x86_64-linux-gnu", "linux-aarch64": "aarch64-linux-gnu"}
OPTIONS = ["-c", "-fPIC", "-O2", "-g0", "-fno-sanitize=all", "-fno-stack-protector", "-Wall", "-Werror"]


def digest() -> str:
    """The digest of the source, which the library contains."""
    return hashlib.sha256(SOURCE.read_bytes()).hexdigest()[:16]


def build(
    zig: Callable[[Sequence[str], Path], None], major: int, headers: Path, output: Path
) -> Iterator[Path]:
    """Compile for each of TARGETS into the folder `output`. `headers`: `include/server` of that major version."""
    compiled = str(output / "rdsutils.o")
    for name, target in TARGETS.items():
        # PostgreSQL's `ereport` stores `__FILE__`, so neither the source nor a header may have an absolute path.
        paths = [f"-I{headers}", f"-ffile-prefix-map={headers}=include/server"]
        options = [f"--target={target}", *OPTIONS, *paths, f'-DSOURCE="{digest()}"']
        zig(["cc", *options, "-o", compiled, SOURCE.name], FOLDER)
        # It links no C library, because the server has loaded one: so it works with glibc and musl.
        library = output / f"{name}-{major}.so"
        zig(["ld.lld", "-shared", "-s", "-z", "now", "-o", str(library), compiled], FOLDER)
        yield library
