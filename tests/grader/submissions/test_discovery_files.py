"""Tests what becomes of each kind of file in a folder or a zip of submissions."""

import io
import os
from pathlib import Path
from zipfile import ZIP_BZIP2, ZIP_DEFLATED, ZIP_LZMA, ZIP_STORED, ZIP_ZSTANDARD, ZipFile, ZipInfo

import pytest

from aurora_lab.grader.submissions import discovery
from aurora_lab.grader.submissions.discovery import TooManyFilesError, collect_submissions
from support.random_seed import seeded_random

NOTEBOOK = b'{"cells": [], "nbformat": 4}'
TEXT_LESSON = b"# %%\nlab.check('00.1')"
METHODS = (ZIP_STORED, ZIP_DEFLATED, ZIP_BZIP2, ZIP_LZMA, ZIP_ZSTANDARD)
COMPANION = "companion"
OTHER = "it is not a notebook"
METADATA = b"ann:\n  :submitters:\n  - :name: Ann\n  :created_at: never\n"


def pack(files: dict[str, bytes], time=(2026, 12, 3, 9, 0, 0), encrypted=False, method=ZIP_STORED) -> bytes:
    content = io.BytesIO()
    with ZipFile(content, "w") as archive:
        for name, data in files.items():
            archive.writestr(ZipInfo(name, time), data, method)
            archive.getinfo(name).flag_bits |= encrypted
    return content.getvalue()


@pytest.fixture
def collect(tmp_path):
    """Return each file's content if it is a submission, or else why it isn't one, by its path."""

    def run(files: dict[str, bytes], argument: str = "") -> dict[str, bytes | str]:
        for name, data in files.items():
            (tmp_path / "class" / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / "class" / name).write_bytes(data)
        collected = collect_submissions([tmp_path / "class" / argument], tmp_path)
        everything = (*collected.files, *collected.skipped_files, *collected.companions)
        assert {file.root for file in everything} <= {tmp_path / "class" / argument}
        assert all(
            file.path.suffix == ".py" for file in collected.files if file.path.read_bytes() == TEXT_LESSON
        )
        return {
            file.relative_path: COMPANION if file.is_companion else file.skip_reason or file.path.read_bytes()
            for file in everything
        }

    return run


def each(suffixes: str, content: bytes, outcome: bytes | str) -> dict[str, tuple[bytes, bytes | str]]:
    return {f"work{suffix}": (content, outcome) for suffix in suffixes.split(" ")}


KINDS = {
    "other formats": each(".html .HTM .pdf", b"x", "it can't be run; the .ipynb file is needed")
    | each(".rar .7z .gz .tgz .tar .xz .bz2", b"x", "only zip archives are supported; unpack it first")
    | each(".docx", pack({"a.ipynb": NOTEBOOK}), OTHER)
    | each(".exe .bin", b"x", OTHER),
    "companions": each(
        ".md .txt .csv .tsv .json .xml .py .sql .sh .css .js .log .yml .yaml .toml .cfg .ini .png .jpg .jpeg .gif "
        ".svg .lock",
        b"x",
        COMPANION,
    )
    | {"LICENSE": (b"x", COMPANION)},
    "text lessons": each(" .py .bin .dat .txt .download", TEXT_LESSON, TEXT_LESSON)
    | each(".md", TEXT_LESSON, COMPANION)
    | {"no-check.py": (b"# %%\n1", COMPANION)}
    | each("-export.py", b"lab.check(1)", "it can't be run; the .ipynb file is needed"),
    "notebooks": each(".ipynb.json .ipynb(2) .IPYNB.TXT", b"x", b"x")
    | {
        f"{number}.pdf": (content, content)
        for number, content in enumerate(
            [
                b"\xef\xbb\xbf \t\r\n" + NOTEBOOK,
                NOTEBOOK.decode().encode("utf-16"),
                NOTEBOOK.decode().encode("utf-16-be"),
                b'{"cells": [{"cell_type": ',
                b"{" + b" " * 5000 + NOTEBOOK[1:],
            ]
        )
    }
    | {"cells.json": (b'{"cells": 1}', COMPANION), "format.json": (b'{"nbformat": 4}', COMPANION)},
}


@pytest.mark.parametrize("zipped", [False, True])
@pytest.mark.parametrize("kind", KINDS)
def test_file_is_judged_by_its_name_and_then_by_its_content(collect, kind, zipped):
    files = {name: content for name, (content, _) in KINDS[kind].items()}
    junk = ["__MACOSX/a.ipynb", "Thumbs.db", "desktop.ini", "node_modules/a.js", "__pycache__/a", "~$a", ".a"]
    files |= dict.fromkeys(junk, NOTEBOOK)
    outcomes = collect({"all.zip": pack(files)}, "all.zip") if zipped else collect(files)
    assert outcomes == {name: outcome for name, (_, outcome) in KINDS[kind].items()}


def test_zips_are_opened_two_levels_deep_whatever_they_are_called(collect):
    inner = pack({"win\\a.ipynb": NOTEBOOK, "third.zip": pack({"b.ipynb": NOTEBOOK})})
    assert collect({"download": pack({"ann.zip": inner, "bo.bin": pack({"folder/": b""})})}) == {
        "download/ann.zip/win/a.ipynb": NOTEBOOK,
        "download/ann.zip/third.zip": "it is a zip that is nested too deeply",
        "download/bo.bin": "the zip is empty",
    }


@pytest.mark.parametrize(
    ("content", "reason"),
    [(b"x", "the zip cannot be read (File is not a zip file)"), (pack({}), "the zip is empty")],
)
def test_unusable_zip_is_reported_under_its_own_name(collect, content, reason):
    assert collect({"all.zip": content}, "all.zip") == {"all.zip": reason}


@pytest.mark.parametrize("method", METHODS)
@pytest.mark.parametrize("name", ["ann.ipynb", "ann.txt", "submission_metadata.yml"])
def test_damaged_member_is_named_and_costs_no_other(collect, method, name):
    content = bytearray(pack({name: NOTEBOOK * 9, "bo.ipynb": NOTEBOOK}, method=method))
    start = 30 + len(name) + 4
    content[start : start + 16] = b"\xff" * 16
    outcomes = collect({"all.zip": pack({"inner.zip": bytes(content), "cy.ipynb": NOTEBOOK})}, "all.zip")
    assert "cannot be read" in outcomes.pop(f"inner.zip/{name}")
    assert outcomes == {"inner.zip/bo.ipynb": NOTEBOOK, "cy.ipynb": NOTEBOOK}


@pytest.mark.parametrize("method", METHODS)
def test_zip_that_is_damaged_anywhere_is_accounted_for(collect, method):
    rng = seeded_random()
    whole = pack({"a.ipynb": NOTEBOOK}, method=method)
    for at in range(len(whole)):
        for content in (whole[:at], whole[:at] + rng.randbytes(2) + whole[at + 2 :]):
            outcomes = collect({"ann.zip": content, "bo.ipynb": NOTEBOOK})
            assert outcomes.pop("bo.ipynb") == NOTEBOOK
            ((name, outcome),) = outcomes.items()
            assert name.startswith("ann.zip")
            assert outcome == NOTEBOOK or isinstance(outcome, str)


def test_zip_with_too_many_files_costs_no_other(collect, monkeypatch):
    monkeypatch.setattr(discovery, "MAX_FILES", 5)
    content = pack({"ann.zip": pack({f"venv/{n}.py": b"" for n in range(9)}), "bo.ipynb": NOTEBOOK})
    assert collect({"all.zip": content}, "all.zip") == {
        "ann.zip": "the zip has 9 files, and a run reads at most 5",
        "bo.ipynb": NOTEBOOK,
    }


def test_encrypted_members_are_reported(collect):
    reported = ["a.ipynb.txt", "a.json", "README.md"]
    content = pack(dict.fromkeys(reported, NOTEBOOK), encrypted=True)
    assert collect({"all.zip": content}, "all.zip") == dict.fromkeys(reported, "it is password-protected")


def test_member_with_an_impossible_time_or_unflagged_utf8_is_collected(collect):
    content = pack(
        {"J__rg.ipynb": NOTEBOOK, "M_ller.ipynb": NOTEBOOK, "├╢.ipynb": NOTEBOOK}, (1980, 0, 0, 0, 0, 0)
    )
    content = content.replace(b"J__rg", "Jörg".encode()).replace(b"M_ller", "Müller".encode("cp437"))
    assert list(collect({"all.zip": content}, "all.zip")) == ["Jörg.ipynb", "Müller.ipynb", "├╢.ipynb"]


@pytest.mark.parametrize(("limit", "value"), [("MAX_NOTEBOOK_BYTES", 5), ("MAX_UNZIPPED_BYTES", 10)])
def test_member_beyond_a_size_limit_is_not_unpacked(collect, monkeypatch, limit, value):
    monkeypatch.setattr(discovery, limit, value)
    content = pack({"a.ipynb": b"12345", "b.ipynb": b"12345", "c.ipynb": b"123456"})
    assert list(collect({"all.zip": content}, "all.zip").values()) == [b"12345", b"12345", "it is too large"]


def test_limit_on_files_includes_the_members_of_zips(collect, monkeypatch):
    monkeypatch.setattr(discovery, "MAX_FILES", 3)
    assert len(collect({"all.zip": pack({"a.ipynb": b"", "b.ipynb": b""})})) == 2
    with pytest.raises(TooManyFilesError, match="more than 3 files"):
        collect({"c.ipynb": b""})


def test_links_and_pipes_are_never_read(collect, tmp_path):
    collect({"a.ipynb": NOTEBOOK})
    os.mkfifo(tmp_path / "class" / "pipe.ipynb")
    for name, target in (("link.ipynb", "a.ipynb"), ("README.md", "a.ipynb"), ("loop", "."), (".venv", ".")):
        (tmp_path / "class" / name).symlink_to(target)
    assert collect({}) == {
        "a.ipynb": NOTEBOOK,
        "pipe.ipynb": "it is neither a regular file nor a readable folder",
        "README.md": COMPANION,
        **dict.fromkeys(["link.ipynb", "loop"], "it is a link, which may point anywhere"),
    }


@pytest.mark.parametrize(
    ("content", "cause"), [(b"a: [", "while parsing"), (b"[" * 101, "it is nested too deeply")]
)
def test_unreadable_list_of_submitters_is_reported_and_the_files_are_kept(collect, content, cause):
    outcomes = collect({"submission_metadata.yml": content, "ann/a.ipynb": NOTEBOOK})
    assert outcomes.pop("submission_metadata.yml").startswith(
        f"this list of submitters cannot be read ({cause}"
    )
    assert outcomes == {"ann/a.ipynb": NOTEBOOK}


def test_folder_inside_an_export_gets_the_exports_submitters_and_not_a_learners_list(collect, tmp_path):
    own_list = b"a.ipynb:\n  :submitters:\n  - :name: Bo\n"
    files = {"submission_metadata.yml": METADATA, "ann/submission_metadata.yml": own_list}
    collect(files | {"ann/a.ipynb": NOTEBOOK, "ann/b.pdf": b"", "ann/c.md": b""})
    collected = collect_submissions(sorted(Path(tmp_path / "class").iterdir()), tmp_path)
    assert [
        (file.gradescope.folder, file.gradescope.submitters, file.gradescope.created_at)
        for file in (*collected.files, *collected.skipped_files, *collected.companions)
    ] == [("ann", [{"name": "Ann"}], None)] * 3
