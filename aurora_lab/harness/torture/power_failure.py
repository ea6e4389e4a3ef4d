"""Simulates a power failure, after which unflushed files may be intact, damaged or missing."""

import json
import random
from pathlib import Path

BLOCK_BYTES = 4096
DAMAGE_KINDS = ("whole", "short", "zeros", "empty", "gone")


def simulate_power_failure(root: Path, rng: random.Random) -> int:
    """Damage the unflushed files of the clusters under `root`, as if the machine had lost power and restarted.

    All processes must have exited. Return the number of damaged files.
    """
    damaged = 0
    for boot_file in sorted(root.rglob("volume/boot.json")):
        boot_file.write_text(
            json.dumps({**json.loads(boot_file.read_text("utf-8")), "boot": "before the power failed"})
        )
        cluster = boot_file.parent.parent
        data_folders = [
            boot_file.with_name("seed"),
            *(path for path in cluster.glob("instances/*") if path.suffix != ".d"),
        ]
        damaged += sum(
            damage_file(file, rng) for folder in data_folders for file in sorted(folder.rglob("*"))
        )
    # A backup's newest WAL segment is copied repeatedly, and is flushed only when it is complete or part of an image.
    partials = [
        file for file in sorted(root.rglob("log/*.partial")) if not (file.parents[1] / "image.json").exists()
    ]
    return damaged + sum(damage_file(file, rng) for file in partials)


def damage_file(file: Path, rng: random.Random) -> bool:
    """Randomly delete, truncate, partly zero or spare a file. Return whether it was damaged."""
    damage = rng.choice(DAMAGE_KINDS)
    # Files with a second hard link belong to the backup or the WAL, and have been flushed.
    if damage == "whole" or not file.is_file() or file.stat().st_nlink > 1:
        return False
    if damage == "gone":
        file.unlink()
        return True
    size = file.stat().st_size
    with file.open("r+b") as stream:
        if damage == "zeros":
            stream.seek(rng.randrange(size + 1) // BLOCK_BYTES * BLOCK_BYTES)
            stream.write(bytes(min(BLOCK_BYTES, size - stream.tell())))
        else:
            stream.truncate(rng.randrange(size + 1) if damage == "short" else 0)
    return True
