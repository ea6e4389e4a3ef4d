"""Grades each platform's export of one class, as it is downloaded, and checks every mark and report line.

Lesson 00 has 6 points, and its column 20. Ann earns 6, Bo 4 but late, Cy 3 and Émile 5. Di submits nothing, and Flo a
file that can't be graded. The layouts follow public examples of each platform's files; the people are invented.
"""

import csv
import json
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from io import StringIO
from pathlib import Path
from xml.etree import ElementTree
from zipfile import ZipFile

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import find_places
from support.grader.graded_class import GradedClass, scored_notebook, stub_grading

NAMES = ("Ann Smith", "Bo Lee", "Cy Young", "Di Wu", "Émile Roux", "Flo Diaz")
LOGINS = ("asmith", "b-lee", "lee", "dwu", "eroux", "fdiaz")
ANN, BO, CY, DI, EMILE, FLO = range(6)
POINTS = {EMILE: 5, CY: 3, BO: 4, ANN: 6}
MARKS = {ANN: "20", BO: "6.67", CY: "10", EMILE: "16.67"}
NOTEBOOK, HTML = "00_start_here.ipynb", "00_start_here.html"
HTML_REASON = "it can't be run; the .ipynb file is needed"
SANDBOX = "in a test"


@dataclass(frozen=True)
class Export:
    argument: str
    """The downloaded zip or folder."""
    paths: Mapping[int, str]
    """Each learner's file in it."""
    roster: Sequence[Sequence[str]]
    column: str
    names: Sequence[str] = NAMES
    """The names as the roster spells them."""
    other_files: Mapping[str, str] | None = None
    options: Sequence[str] = ()
    encoding: str = "utf-8"
    separator: str = ","


def file_name(person: int) -> str:
    return HTML if person == FLO else NOTEBOOK


def canvas() -> Export:
    names = [", ".join(name.split()[::-1]) for name in NAMES]
    prefixes = ("smithann", "leebo_LATE", "youngcy", "", "rouxmile", "diazflo")
    return Export(
        "submissions.zip",
        {n: f"{prefixes[n]}_{4711 + n}_{98100 + n}_{file_name(n)}" for n in (*POINTS, FLO)},
        [
            ["Student", "ID", "SIS User ID", "SIS Login ID", "Section", "Lesson 00 (102)", "Current Score"],
            ["", "", "", "", "", "Manual Posting", ""],
            ["    Points Possible", "", "", "", "", "20.00", "(read only)"],
            *([names[n], str(4711 + n), f"s{n}", LOGINS[n], "A", "", ""] for n in range(6)),
        ],
        "Lesson 00 (102)",
        names,
    )


def moodle() -> Export:
    status = {
        BO: "Submitted for grading - 2 hours 5 mins late -  - ",
        DI: "No submission - Assignment is overdue by: 2 days 1 hour -  - ",
    }
    header = ["Identifier", "Full name", "Email address", "Status", "Grade", "Maximum grade"]
    rows = (
        [
            f"Participant {880 + n}",
            NAMES[n],
            f"{LOGINS[n]}@example.org",
            status.get(n, "Submitted for grading -  - "),
        ]
        for n in range(6)
    )
    return Export(
        "DB101-Homework 1-4370.zip",
        {n: f"{NAMES[n]}_{880 + n}_assignsubmission_file/{file_name(n)}" for n in (*POINTS, FLO)},
        [
            [*header, "Grade can be changed", "Feedback comments"],
            *([*row, "", "20.00", "Yes", ""] for row in rows),
        ],
        "Grade",
        encoding="utf-8-sig",
    )


def blackboard() -> Export:
    column = "Lesson 00 [Total Pts: 20 Score] |2730988"
    attempts = {
        n: f"Lesson 00_{LOGINS[n]}_attempt_2026-12-01-{18 if n == BO else 17}-30-00" for n in (*POINTS, FLO)
    }
    return Export(
        "gradebook_10683_202610_Lesson2000_2026-12-02-09-00-00.zip",
        {n: f"{attempt}_{file_name(n)}" for n, attempt in attempts.items()},
        [
            [
                "Last Name",
                "First Name",
                "Username",
                "Student ID",
                "Total [Total Pts: up to 20 Score] |27",
                column,
            ],
            *(
                [*NAMES[n].split()[::-1], LOGINS[n], f"00{n}", "", "" if n == DI else "Needs Grading"]
                for n in range(6)
            ),
        ],
        column,
        other_files={
            f"{attempt}.txt": f"Name: {NAMES[n]} ({LOGINS[n]})\n" for n, attempt in attempts.items()
        },
        options=("--due", "2026-12-01 18:00"),
        encoding="utf-16",
        separator="\t",
    )


def gradescope() -> Export:
    metadata = "".join(
        f"submission_{9100 + n}:\n  :submitters:\n  - :name: {NAMES[n]}\n    :sid: '00{n}'\n"
        f"    :email: {LOGINS[n]}@example.org\n  :created_at: 2026-12-01 1{8 if n == BO else 7}:30:00.861687000 Z\n"
        "  :score: 0.0\n  :results:\n    output: |-\n      :name: not a name\n  :history: []\n"
        for n in (*POINTS, FLO)
    )
    header = [
        "First Name",
        "Last Name",
        "SID",
        "Email",
        "Total Score",
        "Max Points",
        "Status",
        "Lateness (H:M:S)",
    ]
    on_time = ["0.0", "20.0", "Ungraded", "00:00:00"]
    cells = {BO: ["0.0", "20.0", "Ungraded", "00:30:00"], DI: ["", "20.0", "Missing", ""]}
    return Export(
        "submissions.zip",
        {n: f"assignment_80466_export/submission_{9100 + n}/{file_name(n)}" for n in (*POINTS, FLO)},
        [
            header,
            *(
                [*NAMES[n].split(), f"00{n}", f"{LOGINS[n]}@example.org", *cells.get(n, on_time)]
                for n in range(6)
            ),
        ],
        "Total Score",
        other_files={"assignment_80466_export/submission_metadata.yml": f"---\n{metadata}"},
    )


def github_classroom() -> Export:
    header = ["assignment_name", "github_username", "roster_identifier", "student_repository_name"]
    times = {BO: "2026-12-01 18:30:00 UTC", DI: ""}
    return Export(
        "lesson-00-submissions",
        {n: f"lesson-00-{LOGINS[n]}/{file_name(n)}" for n in (*POINTS, FLO)},
        [
            [*header, "submission_timestamp", "points_awarded", "points_available"],
            *(
                [
                    "lesson-00",
                    user,
                    NAMES[n],
                    f"lesson-00-{user}",
                    times.get(n, "2026-12-01 17:30:00 UTC"),
                    "0",
                    "20",
                ]
                for n, user in enumerate(LOGINS)
            ),
        ],
        "points_awarded",
        other_files={
            f"lesson-00-{LOGINS[n]}/{name}": "text"
            for n in (*POINTS, FLO)
            for name in ("README.md", "LICENSE", ".git/HEAD")
        },
        options=("--due", "2026-12-01 18:00+00:00"),
    )


def download(folder: Path, export: Export, contents: Mapping[int, str] | None = None) -> None:
    contents = {
        FLO: "<html>",
        **{n: scored_notebook(points) for n, points in POINTS.items()},
        **(contents or {}),
    }
    files = {path: contents[n] for n, path in export.paths.items()} | dict(export.other_files or {})
    if export.argument.endswith(".zip"):
        with ZipFile(folder / export.argument, "w") as archive:
            for name, content in files.items():
                archive.writestr(name, content)
    else:
        for name, content in files.items():
            (path := folder / export.argument / name).parent.mkdir(parents=True, exist_ok=True)
            path.write_text(content, encoding="utf-8")
    text = StringIO()
    csv.writer(text, delimiter=export.separator).writerows(export.roster)
    (folder / "roster.csv").write_bytes(text.getvalue().encode(export.encoding))


def grade(folder: Path, export: Export, *options: str) -> tuple[int, list[str]]:
    result = GradedClass(folder).grade(
        "--roster", "roster.csv", *export.options, *options, paths=[export.argument]
    )
    return result.exit_code, result.output.splitlines()


def read_gradebook(folder: Path, export: Export) -> list[list[str]]:
    text = (folder / "grades" / "gradebook.csv").read_text(encoding=export.encoding)
    return list(csv.reader(text.splitlines(), delimiter=export.separator))


def read_section(folder: Path, heading: str) -> list[str]:
    text = (folder / "grades" / "grades.md").read_text(encoding="utf-8")
    return text.partition(f"## {heading}\n\n")[2].partition("\n## ")[0].strip().splitlines()


@pytest.mark.parametrize("build", [canvas, moodle, blackboard, gradescope, github_classroom])
def test_every_mark_and_report_line_of_an_export_is_right(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, build: Callable[[], Export]
) -> None:
    export = build()
    names, paths = export.names, {n: f"{export.argument}/{path}" for n, path in export.paths.items()}
    stub_grading(monkeypatch, SANDBOX)
    download(tmp_path, export)
    (tmp_path / "grades").mkdir()
    late = "late without policy" if build is canvas else "late"
    (tmp_path / "grades" / "adjustments.csv").write_text(
        f"learner,exercise,points,reason\n{late},,50%,Late.\n"
    )

    exit_code, output = grade(tmp_path, export, "--sandbox", "limits", "--jobs", "1")

    scale = (
        f"Lesson 00 goes into the column “{export.column}”. Its maximum is 20, so points are scaled: 6 of 6 is "
        "entered as 20."
    )
    assert exit_code == 1
    assignment = "The assignment is lesson 00, Start here."
    if export.options:
        assignment += (
            f" It was due {datetime.fromisoformat(export.options[1]).astimezone():%Y-%m-%d %H:%M %z}."
        )
    assert output[:7] == [
        f"Left out: {paths[FLO]}: {HTML_REASON}.",
        "Found 5 files of 5 learners. The roster has 6 learners.",
        f"No submission for lesson 00: {names[DI]}.",
        f"No file that can be graded: {names[FLO]}.",
        f"Late: {names[BO]}.",
        assignment,
        scale,
    ]
    assert output[7].startswith("Each notebook is graded ")
    assert sorted(line for line in output[8:-4] if not line.startswith("  00.")) == sorted(
        f"{paths[n]}: {points} of 6 points" for n, points in POINTS.items()
    )
    assert output[-2].startswith(f"Not graded yet: {names[FLO]}.")
    assert output[-4:-2] == [
        "Most missed: 00.6 A title (3 of 4); 00.5 A title (2 of 4); 00.4 A title (1 of 4). grades.md has the common "
        "mistakes.",
        f"The grades are in {tmp_path / 'grades'}.",
    ]

    expected = [list(row) for row in export.roster]
    for n, mark in MARKS.items():
        expected[n - 6][expected[0].index(export.column)] = mark
    assert read_gradebook(tmp_path, export) == expected

    order = (FLO, BO, EMILE, ANN, DI, CY) if build is canvas else range(6)
    rows = {
        ANN: "6 of 6 | 20 of 20",
        BO: "2 of 6, late | 6.67 of 20",
        CY: "3 of 6 | 10 of 20",
        DI: "no submission | ",
        EMILE: "5 of 6 | 16.67 of 20",
        FLO: "not graded | ",
    }
    assert read_section(tmp_path, "Learners")[2:] == [f"| {names[n]} | 00 | {rows[n]} |" for n in order]
    assert read_section(tmp_path, "Gradebook") == [
        f"- {assignment}",
        f"- {scale}".replace("[", r"\[").replace("|", r"\|"),
    ]
    earned = {FLO: "not graded"} | {n: f"{points} of 6" for n, points in POINTS.items()}
    assert read_section(tmp_path, "Files")[2:] == [
        *(f"| {names[n]} | {Path(paths[n]).name} | {earned[n]} |" for n in order if n != DI),
        "",
        f"Graded {SANDBOX}.",
    ]
    assert read_section(tmp_path, "Changed by hand")[2:] == [f"| {names[BO]} | 00 | -2 | Late. |"]
    trouble = "It can't be run; the .ipynb file is needed."
    assert read_section(tmp_path, f"{names[FLO]}: {Path(paths[FLO]).name}") == [trouble]
    reports = tmp_path / "grades"
    assert (reports / "grades.md").read_text(encoding="utf-8").count(SANDBOX) == 1

    stored = json.loads((reports / "grades.json").read_text(encoding="utf-8"))
    assert {item["notebook"]: (item["points"], item["late"], item["trouble"]) for item in stored} == {
        paths[n]: (POINTS.get(n, 0), n == BO, trouble if n == FLO else "") for n in paths
    }
    suites = ElementTree.parse(reports / "grades.xml").getroot()
    assert {suite.get("name"): suite.get("errors") for suite in suites} == {
        paths[n]: str(int(n == FLO)) for n in paths
    }
    totals = dict.fromkeys((names[n] for n in POINTS), 0.0)
    for name, _, _, points, *_ in GradedClass(tmp_path).read_csv("grades.csv")[1:]:
        totals[name] += float(points)
    assert totals == {names[ANN]: 6, names[BO]: 2, names[CY]: 3, names[EMILE]: 5}
    pages = [page.read_text(encoding="utf-8") for page in (reports / "feedback").iterdir()]
    assert dict(re.findall(r"(?s)<h1>(.*?)</h1>.*?(\d of 6 points|Not graded: It)", "".join(pages))) == {
        **{name: f"{points:g} of 6 points" for name, points in totals.items()},
        names[FLO]: "Not graded: It",
    }
    if build in (canvas, moodle):
        with ZipFile(reports / f"feedback-{build.__name__}.zip") as archive:
            assert sum(b"the .ipynb file is needed" in archive.read(name) for name in archive.namelist()) == 1
            assert len(archive.namelist()) == 5


@pytest.mark.slow
def test_solved_notebook_is_really_graded_and_gets_the_columns_maximum(tmp_path: Path) -> None:
    export = canvas()
    export = replace(export, paths={n: export.paths[n] for n in (ANN, FLO)})
    solved = notebooks.read(find_places().source_path("00").with_suffix(".ipynb"))
    download(tmp_path, export, {ANN: notebooks.dumps(solved)})
    _, output = grade(tmp_path, export)
    assert [row[5] for row in read_gradebook(tmp_path, export)[3:]] == ["20", "", "", "", "", ""], output


def test_dry_run_says_what_matches_and_writes_nothing(tmp_path: Path) -> None:
    export = gradescope()
    download(tmp_path, export, {CY: '{"cells": ['})
    exit_code, output = grade(tmp_path, export, "--dry-run")
    assert (exit_code, len(output)) == (0, 7)
    assert "No file that can be graded: Cy Young, Flo Diaz." in output
    assert not (tmp_path / "grades").exists()


def test_roster_of_another_class_stops_the_run_before_grading(tmp_path: Path) -> None:
    export = replace(moodle(), roster=[["Name"], ["Zoe Quinn"]])
    download(tmp_path, export)
    exit_code, output = grade(tmp_path, export)
    assert exit_code == 1
    assert "None of the submitters is in the roster: Ann Smith, Bo Lee," in output[-1]
    assert not (tmp_path / "grades").exists()


@pytest.mark.parametrize("folder", ["lesson-00-submissions", "repositories"])
def test_classroom_roster_matches_whole_user_names_only(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, folder: str
) -> None:
    """Bo's `b-lee` isn't in the roster, and ends like Cy's `lee`."""
    roster = [[NAMES[n], "" if n == BO else LOGINS[n].upper(), "", ""] for n in range(6)]
    header = ["identifier", "github_username", "github_id", "name"]
    export = replace(github_classroom(), argument=folder, roster=[header, *roster], options=())
    stub_grading(monkeypatch)
    download(tmp_path, export)
    _, output = grade(tmp_path, export, "--sandbox", "limits")
    assert [row[4] for row in read_gradebook(tmp_path, export)[1:]] == ["6", "", "3", "", "5", ""]
    assert output.count("Not in the roster: b-lee.") == 1
    assert "| b-lee | 00 | 4 of 6 | not in the roster |" in read_section(tmp_path, "Learners")


def test_classroom_50_repositories_are_matched_to_its_roster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    header = ["username", "first_name", "last_name", "email", "section", "github_id"]
    export = replace(
        github_classroom(),
        argument="databases_submissions_2026_12_02_T_14_30_45",
        roster=[header, *([LOGINS[n], "Learner", f"No{n}", "", "", f"90{n}"] for n in range(6))],
        paths={n: f"db-fall-lesson-00-{LOGINS[n]}/{file_name(n)}" for n in POINTS},
        other_files={"scores.csv": "username,score"},
        options=(),
    )
    stub_grading(monkeypatch)
    download(tmp_path, export)
    exit_code, output = grade(tmp_path, export, "--sandbox", "limits")
    assert exit_code == 0, output
    assert [row[-1] for row in read_gradebook(tmp_path, export)[1:]] == [
        str(POINTS.get(n, "")) for n in range(6)
    ]


@pytest.mark.parametrize("pattern", ["", "assignment_80466_export/*"])
def test_gradescope_group_shares_its_mark_and_deadline_uses_the_lists_times(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, pattern: str
) -> None:
    export = gradescope()
    ((name, metadata),) = (export.other_files or {}).items()
    metadata = metadata.replace(
        "asmith@example.org\n", "asmith@example.org\n  - :name: D. Wu\n    :sid: 003\n"
    )
    roster = [["Name", "SID"], *([NAMES[n], f"00{n}"] for n in range(6))]
    export = replace(export, argument="class", other_files={name: metadata}, roster=roster)
    stub_grading(monkeypatch)
    download(tmp_path, export)
    paths = [str(path) for path in (tmp_path / "class").glob(pattern)] if pattern else ["class"]
    for due in (["--due", "2026-12-01T18:00Z"], []):  # the second run remembers who was late
        result = GradedClass(tmp_path).grade(
            "--roster", "roster.csv", "--sandbox", "limits", *due, paths=paths
        )
        assert [row[2] for row in read_gradebook(tmp_path, export)[1:]] == ["6", "4", "3", "6", "5", ""]
        assert "Late: Bo Lee." in result.output
        assert "No submission" not in result.output


def test_damaged_gradescope_list_is_named(tmp_path: Path) -> None:
    export = replace(gradescope(), other_files={"assignment_80466_export/submission_metadata.yml": "a: ["})
    download(tmp_path, export)
    exit_code, output = grade(tmp_path, export)
    assert exit_code == 1
    assert "submission_metadata.yml: this list of submitters cannot be read" in "\n".join(output)


def test_deadline_that_decides_nothing_is_refused(tmp_path: Path) -> None:
    download(tmp_path, canvas())
    exit_code, output = grade(tmp_path, canvas(), "--due", "2026-12-01 18:00")
    assert exit_code == 1
    assert "--due applies to none of these files" in output[-1]
