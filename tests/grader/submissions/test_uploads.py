"""Tests of the zip archive from which a learning platform gives each learner their course."""

from pathlib import Path
from zipfile import ZipFile

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.grader.submissions.roster import Roster, RosterError
from aurora_lab.grader.submissions.uploads import describe_upload, read_upload_paths, write_upload_zip

ROSTER = Roster(["Name", "ID"], [["Ann Smith", "a1"], ["Lee, Bo", "b2"], ["Cy Fox", "c3"]])
WORKSHEET = 'Identifier,"Full name",Grade\n"Participant 4711","Ann Smith",\n"Participant 4712","Bo Lee",\n'


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        (
            [],
            [
                "Ann Smith_4711_assignsubmission_file/course.zip",
                "Bo Lee_4712_assignsubmission_file/course.zip",
            ],
        ),
        (
            ["smithann_4711_98765_a.txt", "leebo_4712_98766_b.txt"],
            ["smithann_4711_98765_course.zip", "leebo_4712_98766_course.zip"],
        ),
        (
            [f"Group A-{name}_assignsubmission_file/a.txt" for name in ("Ann Smith_4711", "Bo Lee_4712")],
            [
                f"Group A-{name}_assignsubmission_file/course.zip"
                for name in ("Ann Smith_4711", "Bo Lee_4712")
            ],
        ),
        (
            ["multi_feedback_X/Smith_Ann_a1_7/", "multi_feedback_X/Lee_Bo_b2_8/"],
            ["multi_feedback/Smith_Ann_a1_7/course.zip", "multi_feedback/Lee_Bo_b2_8/course.zip"],
        ),
    ],
)
def test_upload_zip_has_one_course_per_learner_in_platform_layout(
    tmp_path: Path, names: list[str], expected: list[str]
) -> None:
    courses = {row: tmp_path / name for row, name in enumerate(("Ann", "Bo", "Cy"))}
    for folder in courses.values():
        folder.mkdir()
        (folder / "README.md").write_text(folder.name)
    download = tmp_path / ("download.zip" if names else "worksheet.csv")
    if names:
        with ZipFile(download, "w") as archive:
            for name in names:
                archive.writestr(name, "")
    else:
        download.write_text(WORKSHEET)
    upload_paths = read_upload_paths(download, ROSTER)
    assert upload_paths.keys() == {0, 1}
    assert ("rename it" in describe_upload(upload_paths)) == expected[0].startswith("smithann")
    write_upload_zip(courses, upload_paths, tmp_path / "upload.zip")
    with ZipFile(tmp_path / "upload.zip") as archive:
        assert archive.namelist() == expected
        with ZipFile(archive.open(expected[1])) as course:
            assert course.read("Bo/README.md") == b"Bo"


def test_download_without_any_roster_learner_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "list.csv").write_text("Name\nAnn Smith\n")
    with pytest.raises(RosterError, match="lists no learner from the roster"):
        read_upload_paths(tmp_path / "list.csv", ROSTER)


@pytest.mark.extended
def test_handout_command_with_like_option_writes_upload_zip(tmp_path: Path) -> None:
    (tmp_path / "worksheet.csv").write_text(WORKSHEET.rpartition('"Participant 4712"')[0])
    options = [
        "--roster",
        str(tmp_path / "worksheet.csv"),
        "--seed",
        "autumn",
        "--like",
        str(tmp_path / "worksheet.csv"),
    ]
    result = CliRunner().invoke(main, ["handout", str(tmp_path / "class"), *options])
    assert result.exit_code == 0, result.output
    with ZipFile(tmp_path / "class" / "upload.zip") as archive:
        assert archive.namelist() == ["Ann Smith_4711_assignsubmission_file/course.zip"]
        with ZipFile(archive.open(archive.namelist()[0])) as course:
            assert "Ann Smith/lessons/00_start_here.ipynb" in course.namelist()
