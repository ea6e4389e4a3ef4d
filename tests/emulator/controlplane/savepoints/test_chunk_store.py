import pytest

from aurora_lab.emulator.controlplane.savepoints.chunk_store import CHUNK_BYTES, ChunkStore, DamagedChunkError


@pytest.fixture
def data(tmp_path):
    folder = tmp_path / "data"
    (folder / "empty").mkdir(parents=True)
    (folder / "wal").write_bytes(b"a" * 2 * CHUNK_BYTES + b"tail")
    (folder / "wal").chmod(0o600)
    (folder / "link").symlink_to("wal")
    return folder


def test_restore_brings_back_content_modes_and_links_and_removes_new_files(tmp_path, data):
    store = ChunkStore(tmp_path / "chunks", tmp_path)
    manifest = store.capture([data])
    (data / "wal").write_bytes(b"b")
    (data / "link").unlink()
    (data / "empty" / "new").write_text("new")
    store.restore([data], manifest)
    assert sorted(path.name for path in data.rglob("*")) == ["empty", "link", "wal"]
    assert (data / "link").read_bytes() == b"a" * 2 * CHUNK_BYTES + b"tail"
    assert (data / "wal").stat().st_mode & 0o777 == 0o600


def test_empty_file_is_restored_but_a_servers_shared_memory_is_not(tmp_path, data):
    (data / "empty" / "table").touch()
    (data / "empty" / "mmap.123").write_bytes(b"locks")
    store = ChunkStore(tmp_path / "chunks", tmp_path)
    manifest = store.capture([data])
    (data / "empty" / "table").write_text("row")
    store.restore([data], manifest)
    assert {path.name: path.read_text() for path in (data / "empty").iterdir()} == {"table": ""}


def test_restore_leaves_a_hard_link_elsewhere_unchanged(tmp_path, data):
    store = ChunkStore(tmp_path / "chunks", tmp_path)
    manifest = store.capture([data])
    (data / "wal").write_bytes(b"newer")
    (tmp_path / "clone").hardlink_to(data / "wal")
    store.restore([data], manifest)
    assert (tmp_path / "clone").read_bytes() == b"newer"


def test_equal_chunks_are_stored_once_and_removed_with_their_last_manifest(tmp_path, data):
    store = ChunkStore(tmp_path / "chunks", tmp_path)
    first = store.capture([data])
    (data / "wal").write_bytes(b"other")
    second = store.capture([data])
    assert len(list((tmp_path / "chunks").iterdir())) == 3
    store.remove_unused([second])
    store.verify(second)
    with pytest.raises(DamagedChunkError):
        store.verify(first)


def test_truncated_chunk_is_found_before_a_restore(tmp_path, data):
    store = ChunkStore(tmp_path / "chunks", tmp_path)
    manifest = store.capture([data])
    next((tmp_path / "chunks").iterdir()).write_bytes(b"")
    with pytest.raises(DamagedChunkError):
        store.verify(manifest)
