"""Tests which files a simulated power failure damages, and how."""

import json
from types import SimpleNamespace

import pytest

from aurora_lab.harness.torture.power_failure import damage_file, simulate_power_failure

pytestmark = pytest.mark.extended

CONTENT = b"x" * 10_000


def always(damage, position=0):
    """Return a generator that chooses this damage, at this position of a file."""
    return SimpleNamespace(
        choice=lambda kinds: kinds[kinds.index(damage)], randrange=lambda end: min(position, end - 1)
    )


@pytest.mark.parametrize(
    ("damage", "position", "content"),
    [
        ("short", 5000, b"x" * 5000),
        ("short", 20_000, CONTENT),
        ("empty", 5000, b""),
        ("zeros", 5000, b"x" * 4096 + bytes(4096) + b"x" * 1808),
        ("zeros", 20_000, b"x" * 8192 + bytes(1808)),
        ("gone", 0, None),
    ],
    ids=["short", "at its end", "empty", "block", "last block", "gone"],
)
def test_file_is_truncated_zeroed_or_deleted(tmp_path, damage, position, content):
    file = tmp_path / "file"
    file.write_bytes(CONTENT)
    assert damage_file(file, always(damage, position))
    assert (file.read_bytes() if file.exists() else None) == content


def test_spared_file_folder_and_hard_link_are_not_damaged(tmp_path):
    file = tmp_path / "file"
    file.write_bytes(CONTENT)
    assert not damage_file(file, always("whole"))
    assert not damage_file(tmp_path, always("gone"))
    (tmp_path / "link").hardlink_to(file)
    assert not damage_file(file, always("empty"))
    assert file.read_bytes() == CONTENT


def test_only_unflushed_files_are_lost_and_the_volume_sees_another_boot(tmp_path):
    unflushed = ["shop/volume/seed/base/1", "shop/instances/db-1/base/1", "backup/log/01.partial"]
    flushed = [
        "shop/volume/boot.json",
        "shop/volume/nodes/a1/01",
        "shop/instances/db-1.d/settings",
        "backup/log/00",
        "snapshot/image.json",
        "snapshot/log/01.partial",
    ]
    for name in unflushed + flushed:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text('{"boot": "this one", "epoch": 4}')
    assert simulate_power_failure(tmp_path, always("gone")) == len(unflushed)
    assert {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_file()} == set(flushed)
    assert json.loads((tmp_path / flushed[0]).read_text()) == {"boot": "before the power failed", "epoch": 4}
