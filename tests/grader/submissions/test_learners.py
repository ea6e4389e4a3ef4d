"""Tests that the platform's id decides whose work a file is."""

from pathlib import Path

import pytest

from support.grader.graded_class import GradedClass, scored_notebook, stub_grading

ANN, BO = scored_notebook(6), scored_notebook(3)
GRADESCOPE = "".join(
    f"{folder}:\n  :submitters:\n  - :name: {name}\n    :sid: {sid}\n"
    for folder, name, sid in (("a", "Ann Smith", 1), ("b", "Bo Lee", 77))
)
OUTSIDERS = {
    "Canvas": (
        {"smithann_11_9001_a.ipynb": ANN, "leebo_77_9002_a.ipynb": BO},
        'Student,ID,SIS User ID,Lesson 00\n"Smith, Ann",11,1,\n"Lee, Bo",12,77,\n',
    ),
    "Canvas, with an instructor's list": (
        {"smithann_11_9001_a.ipynb": ANN, "leebo_77_9002_a.ipynb": BO},
        "Name,Student ID,Lesson 00\nAnn Smith,11,\nBo Lee,12,\n",
    ),
    "Moodle": (
        {"Ann Smith_11_assignsubmission_file/a.ipynb": ANN, "Bo Lee_77_assignsubmission_file/a.ipynb": BO},
        "Identifier,Full name,ID number,Grade\nParticipant 11,Ann Smith,1,\nParticipant 12,Bo Lee,77,\n",
    ),
    **{
        f"Blackboard, {user}": (
            {
                "HW_asmith_attempt_2026-12-01-09-00-00_a.ipynb": ANN,
                f"HW_{user}_attempt_2026-12-01-09-00-00_a.ipynb": BO,
            },
            "First Name,Last Name,Username,Lesson 00\nAnn,Smith,asmith,\nBo,Lee,blee,\n",
        )
        for user in ("bolee", "b.lee", "a_blee")
    },
    "Gradescope": (
        {"submission_metadata.yml": GRADESCOPE, "a/a.ipynb": ANN, "b/a.ipynb": BO},
        "Name,SID,Lesson 00\nAnn Smith,1,\nBo Lee,2,\n",
    ),
    "GitHub Classroom": (
        {"hw-submissions/hw-asmith/a.ipynb": ANN, "hw-submissions/hw-bo-lee/a.ipynb": BO},
        "name,github_username,Lesson 00\nAnn Smith,asmith,\nBo Lee,blee,\n",
    ),
    "ILIAS": (
        {"Abgaben/Smith_Ann_asmith_1/a.ipynb": ANN, "Abgaben/Lee_Bo_blee2_2/a.ipynb": BO},
        "Name,Login,Lesson 00\nAnn Smith,asmith,\nBo Lee,blee,\n",
    ),
    "Sakai": (
        {"Smith, Ann(asmith)/a.ipynb": ANN, "Lee, Bo(blee2)/a.ipynb": BO},
        "Name,Email,Lesson 00\nAnn Smith,asmith@x.org,\nBo Lee,blee@x.org,\n",
    ),
}


@pytest.fixture
def graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> GradedClass:
    stub_grading(monkeypatch)
    return GradedClass(tmp_path)


def read_marks(graded: GradedClass) -> list[str]:
    return [row[-1] for row in graded.read_csv("gradebook.csv")[1:]]


@pytest.mark.extended
@pytest.mark.parametrize("platform", OUTSIDERS)
def test_id_outside_the_roster_is_not_matched_to_a_namesake(graded: GradedClass, platform: str) -> None:
    output = graded.grade_download(*OUTSIDERS[platform]).output
    assert read_marks(graded) == ["6", ""]
    assert "No submission for lesson 00" in output
    assert "Not in the roster" in output


def test_outsider_does_not_submit_for_the_namesakes_team(graded: GradedClass) -> None:
    (graded.folder / "teams.csv").write_text("Name,Team\nBo Lee,Red\n")
    graded.grade_download(*OUTSIDERS["Canvas"], "--teams", "teams.csv")
    assert read_marks(graded) == ["6", ""]


def test_id_decides_after_a_change_of_name(graded: GradedClass) -> None:
    roster = 'Student,ID,SIS User ID,Lesson 00\n"Roe, Ann",11,1,\n"Smith, Ann",12,2,\n'
    graded.grade_download({"smithann_11_9001_a.ipynb": ANN}, roster)
    assert read_marks(graded) == ["6", ""]


@pytest.mark.parametrize(
    "roster", ["Name,Student ID\nAnn Smith,12\n", "Name,Username,Grade\nAnn Smith,student12,\n"]
)
def test_roster_without_the_platforms_ids_is_matched_by_name_and_says_so(
    graded: GradedClass, roster: str
) -> None:
    download = {
        "Ann Smith_11_assignsubmission_file/a.ipynb": BO,
        "Bo Lee_12_assignsubmission_file/a.ipynb": ANN,
    }
    assert "so learners are matched by name" in graded.grade_download(download, roster).output
    assert read_marks(graded) == ["3"]


@pytest.mark.parametrize(
    "path", ["{}-815 - Bo Lee - Dec 1, 2026 900 AM/a.ipynb", "Bo Lee_{}_assignsubmission_file/a.ipynb"]
)
def test_namesakes_that_the_roster_cannot_tell_apart_get_no_mark(graded: GradedClass, path: str) -> None:
    download = {path.format(1): ANN, path.format(2): BO, path.format(3).replace("Bo Lee", "Cy Fox"): BO}
    output = graded.grade_download(download, "Name\nBo Lee\nCy Fox\n").output
    assert read_marks(graded) == ["", "3"]
    assert "their points aren't in the gradebook: Bo Lee (1), Bo Lee (2)." in output


def test_moodles_namesakes_keep_their_own_work_across_assignments(graded: GradedClass) -> None:
    for first, lesson in ((10, "00"), (20, "06")):
        download = {
            f"Bo Lee_{first + n}_assignsubmission_file/a.ipynb": scored_notebook(n + 1, lesson)
            for n in range(3)
        }
        rows = "".join(f"Participant {first + n},Bo Lee,bo{n}@x.org,\n" for n in range(2))
        graded.grade_download(download, f"Identifier,Full name,Email address,Grade\n{rows}")
    report = graded.read_report("grades.md")
    assert "| Bo Lee (bo0@x.org) | 00 | 1 of 6 | 1 |\n| Bo Lee (bo0@x.org) | 06 | 1 of 7 | 1 |" in report
    assert "| Bo Lee (bo1@x.org) | 00 | 2 of 6 | 2 |\n| Bo Lee (bo1@x.org) | 06 | 2 of 7 | 2 |" in report
    assert "| Bo Lee (12) | 00 | 3 of 6 | not in the roster |" in report


def test_anonymous_download_from_canvas_gets_advice_that_fits(graded: GradedClass) -> None:
    download = {"anon_a1B2c_9001_a.ipynb": ANN, "LATE_anon_12345_9002_a.ipynb": BO}
    result = graded.grade_download(download, "Student,ID,SIS User ID\nAnn,12345,1\n")
    assert result.exit_code == 1
    assert "Turn off the assignment's anonymous grading" in result.output
    graded.grade(paths=["download.zip"])
    assert "| anon_12345 | 00 | 3 of 6, late |\n| anon_a1B2c | 00 | 6 of 6 |" in graded.read_report(
        "grades.md"
    )


def test_two_spellings_of_a_name_are_one_learner_in_the_report(graded: GradedClass) -> None:
    graded.submit("Ann/a.ipynb", 6)
    graded.submit("ann/b.ipynb", 2, "01")
    graded.grade()
    assert "not graded" not in graded.read_report("grades.md")


def test_accounts_of_a_hub_stay_apart_however_similar_their_names(graded: GradedClass) -> None:
    names = ["José", "Jose", "Ann Lee", "Ann-Lee", "Bo", "Bo."]
    download = {f"{name}/aurora-lab/a.ipynb": scored_notebook(points) for points, name in enumerate(names, 1)}
    graded.grade(paths=[graded.download(download)])
    report = graded.read_report("grades.md")
    assert all(f"| {name} | 00 | {points} of 6 |" in report for points, name in enumerate(names, 1)), report
