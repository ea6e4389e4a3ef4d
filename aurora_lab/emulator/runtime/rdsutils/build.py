"""Compiles `rdsutils.c`. `runtime/rebuild.py` calls this with the pinned compiler and headers."""

import hashlib
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from aurora_lab.emulator.runtime.rdsutils import FOLDER, MAJORS

TARGETS = {"linux-x86_64": "x86_64-linux-gnu", "linux-aarch64": "aarch64-linux-gnu"}
COMPILER_FLAGS = [
    "-c",
    "-fPIC",
    "-O2",
    "-g0",
    "-fno-sanitize=all",
    "-fno-stack-protector",
    "-Wall",
    "-Werror",
]


def source_digest() -> str:
    """Return the digest of the sources, which is embedded in the library."""
    return hashlib.sha256(b"".join(map(Path.read_bytes, sorted(FOLDER.glob("*.[ch]"))))).hexdigest()[:16]


def compile_libraries(
    zig: Callable[[Sequence[str], Path], None], major: int, headers: Path, output: Path
) -> Iterator[Path]:
    """Compile for each of TARGETS into the folder `output`. `headers` is that version's `include/server`."""
    source = "rdsutils.c" if major in MAJORS else "rdsutils_before_17.c"
    object_file = str(output / "rdsutils.o")
    for name, target in TARGETS.items():
        # PostgreSQL's `ereport` stores `__FILE__`, so neither the source nor a header may have an absolute path.
        paths = [f"-I{headers}", f"-ffile-prefix-map={headers}=include/server"]
        options = [f"--target={target}", *COMPILER_FLAGS, *paths, f'-DSOURCE="{source_digest()}"']
        zig(["cc", *options, "-o", object_file, source], FOLDER)
        # libc isn't linked, because the server has already loaded one. So the library works with glibc and musl.
        library = output / f"{name}-{major}.so"
        zig(["ld.lld", "-shared", "-s", "-z", "now", "-o", str(library), object_file], FOLDER)
        yield library
