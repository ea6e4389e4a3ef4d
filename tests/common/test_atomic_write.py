import errno
import os
from pathlib import Path

import pytest

from aurora_lab.common.atomic_write import write_atomically


@pytest.mark.parametrize(("mode", "expected"), [(None, 0o640), (0o600, 0o600), (0o755, 0o755)])
def test_mode_overrides_the_umask(tmp_path: Path, mode: int | None, expected: int) -> None:
    umask = os.umask(0o027)
    try:
        write_atomically(tmp_path / "file", "é", mode=mode)
    finally:
        os.umask(umask)
    assert (tmp_path / "file").read_bytes() == "é".encode()
    assert (tmp_path / "file").stat().st_mode & 0o777 == expected


def test_failed_write_keeps_the_old_file_and_leaves_no_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(_descriptor: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    (tmp_path / "file").write_text("old")
    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(OSError, match="No space"):
        write_atomically(tmp_path / "file", "new", fsync=True)
    assert [(file.name, file.read_text()) for file in tmp_path.iterdir()] == [("file", "old")]
