"""The size of a cloned volume."""

import hashlib
import os
import struct
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.volume_size import PAGE_BYTES, PageCounter, fingerprint_volume


@pytest.mark.extended
def test_clone_counts_only_pages_changed_since_fork_lsn(tmp_path: Path) -> None:
    def pages(*lsns: int) -> bytes:
        return b"".join(struct.pack("=II", 0, position).ljust(PAGE_BYTES, b"x") for position in lsns)

    table, free_space = tmp_path / "base/5/16400", tmp_path / "base/5/16400_fsm"
    table.parent.mkdir(parents=True)
    table.write_bytes(pages(10, 20, 30))
    free_space.write_bytes(pages(0, 0))
    os.utime(table, (0, 0))
    fingerprint = fingerprint_volume(tmp_path, 30)
    digests = (hashlib.blake2b(pages(each), digest_size=8).hexdigest() for each in (10, 20, 30))
    digest_fingerprint = {**fingerprint, "base/5/16400": "".join(digests)}
    assert (
        PageCounter(fingerprint).unshared_bytes(tmp_path)
        == PageCounter(digest_fingerprint).unshared_bytes(tmp_path)
        == 0
    )
    table.write_bytes(pages(10, 31, 30, 0))
    free_space.write_bytes(pages(0) + bytes(PAGE_BYTES))
    assert (
        PageCounter(fingerprint).unshared_bytes(tmp_path)
        == PageCounter(digest_fingerprint).unshared_bytes(tmp_path)
        == 3 * PAGE_BYTES
    )
