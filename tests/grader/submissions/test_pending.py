"""Tests that `grade` accounts for all of its input, and names whoever still needs the instructor."""

import shutil
from pathlib import Path

import pytest
from click.testing import Result

from support.grader.graded_class import GradedClass, scored_notebook, stub_grading
from support.grader.platforms import ANN, BO, CY, PLATFORMS, Canvas, Platform
from support.random_seed import seeded_random

pytestmark = pytest.mark.extended

HEADER = "learner,exercise,points,reason\n"
EXPORT = '# In[1]:\nlab.check("00.1")\n'


@pytest.fixture
def graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> GradedClass:
    stub_grading(monkeypatch)
    return GradedClass(tmp_path)


def quote(table: list[list[str]]) -> list[list[str]]:
    return [[f'"{cell}"' if "," in cell else cell for cell in row] for row in table]


def join(table: list[list[str]]) -> str:
    return "\n".join(map(",".join, table))


@pytest.mark.parametrize("name", ["bo/00.py", "bo/sql/answers.sql", "bo/00.ipynb", "bo.py"])
def test_learner_is_named_last_until_marked_by_hand(graded: GradedClass, name: str) -> None:
    files = {"ann/00.ipynb": scored_notebook(6), "ann/00.pdf": "", "pictures/map.png": "", name: EXPORT}
    download = [graded.download(files)]
    for paths in (download, []):
        result = graded.grade("--lesson", "00", paths=paths)
        assert result.exit_code == 1
        assert "bo" in result.output.splitlines()[-1]
    assert ",00,MARK of 6," in result.output
    graded.paste(result.output.replace("MARK", "3"))
    assert graded.grade(paths=download).exit_code == 0
    (page,) = (path.read_text(encoding="utf-8") for path in graded.folder.glob("grades/feedback/*bo*"))
    assert "<td>3 / 6</td><td></td>" in page
    assert "Hand in" not in page


@pytest.mark.parametrize(("column", "maximum"), [("Week", 9), ("Week (30 points)", 30)])
def test_suggested_mark_has_the_assignments_maximum(graded: GradedClass, column: str, maximum: int) -> None:
    (graded.folder / "grades").mkdir()
    (graded.folder / "grades" / "adjustments.csv").write_text(f"{HEADER}ann,00+01,5,\n")
    files = {"ann/00.ipynb": scored_notebook(6), "ann/01.ipynb": scored_notebook(1, "01"), "bo/00.pdf": ""}
    output = graded.grade_download(
        files, f"Name,{column}\nann,\nbo,", "--lesson", "00,01", "--column", "Week"
    ).output
    assert f",MARK of {maximum}," in output
    assert f"add the maximum: `5 of {maximum}`" in output
    assert (
        f"`5 of {maximum}`"
        in graded.read_report("grades.md").partition("## Adjustments that were not applied")[2]
    )


@pytest.mark.parametrize(("cell", "exit_code"), [("", 1), ("0.00", 1), ("15.00", 0), ("EX", 0)])
def test_pdf_of_one_lesson_needs_a_mark_by_hand(graded: GradedClass, cell: str, exit_code: int) -> None:
    canvas = Canvas({(0, BO): cell})
    canvas.submit(0, ANN, {"a.ipynb": scored_notebook(6), "b.ipynb": scored_notebook(5, "01")})
    canvas.submit(0, BO, {"a.ipynb": scored_notebook(6), "b.pdf": ""})
    options = ("--lesson", "00,01", *canvas.options(0))
    result = graded.grade_download(canvas.download(0), join(quote(canvas.export(0))), *options)
    assert result.exit_code == exit_code
    assert ("Not graded yet: Lee, Bo." in result.output) == bool(exit_code)
    assert graded.grade("--roster=roster.csv", *options, paths=[]).exit_code == exit_code


def grade(graded: GradedClass, platform: Platform, files: dict[str, str]) -> Result:
    return graded.grade_download(files, join(quote(platform.export(0))), "--lesson=00", *platform.options(0))


@pytest.mark.parametrize("name", ["a.pdf", "a.ipynb"])
@pytest.mark.parametrize("platform_type", [Platform, Canvas])
def test_ungraded_resubmission_is_pending_until_a_notebook_follows(
    graded: GradedClass, platform_type: type[Platform], name: str
) -> None:
    platform = platform_type()
    for files in ({"a.ipynb": scored_notebook(6)}, {name: ""}, {"b.ipynb": scored_notebook(3)}):
        platform.submit(0, BO, files)
        for download in (platform.download(0), {}):
            assert grade(graded, platform, download).exit_code == (files == {name: ""})
        (graded.folder / "grades" / "adjustments.csv").write_text(f"{HEADER}Bo Lee,00,90% of earned,")


@pytest.mark.parametrize(("points", "mark"), [("earned", "10"), ("0", "0")])
def test_zero_on_the_platform_is_settled_either_way(graded: GradedClass, points: str, mark: str) -> None:
    canvas = Canvas({(0, BO): "0"}, deadlines={0: 0})
    canvas.submit(0, BO, {"a.ipynb": scored_notebook(6)})
    result = grade(graded, canvas, canvas.download(0))
    assert (result.exit_code, "Lee, Bo" in result.output.splitlines()[-1]) == (1, True)
    graded.paste(result.output.replace(",earned,", f",{points},\n  late without policy,,50%,"))
    assert grade(graded, canvas, {}).exit_code == 0
    assert f"Your mark in the gradebook: {mark} of 20." in graded.read_report("feedback/Lee_Bo.html")


def test_only_files_of_strangers_are_pending_after_a_mark_on_the_platform(graded: GradedClass) -> None:
    canvas = Canvas({(0, BO): "14.5"})
    canvas.submit(0, BO, {"a.pdf": ""})
    result = grade(graded, canvas, canvas.download(0) | {"syllabus.pdf": "", "ghost_99_9011_a.pdf": ""})
    assert (result.exit_code, result.output.count(",MARK")) == (1, 1)
    assert "syllabus.pdf. Rename or remove it" in result.output
    result = grade(graded, canvas, canvas.download(0))
    assert (result.exit_code, "ghost" in result.output) == (0, False)
    assert "Your mark in the gradebook: 14.5 of 20." in graded.read_report("feedback/Lee_Bo.html")


@pytest.mark.parametrize(
    ("row", "card"),
    [("00.6,1", "00.6 A title: 1 of 1, changed by your teacher"), ("00,20 of 20", "00.6 A title<")],
)
def test_feedback_agrees_with_an_adjusted_mark(graded: GradedClass, row: str, card: str) -> None:
    graded.submit("ann/work.ipynb", 5)
    (graded.folder / "grades" / "adjustments.csv").write_text(f"{HEADER}ann,{row}")
    graded.grade()
    page = graded.read_report("feedback/ann.html")
    assert "<td>6 / 6</td><td></td>" in page
    assert card in page
    assert "✗" not in page


@pytest.mark.parametrize("platform_type", PLATFORMS)
def test_stray_files_cells_and_commas_change_no_mark_or_are_named(
    graded: GradedClass, platform_type: type[Platform]
) -> None:
    random = seeded_random()
    for damaged in ("download", "roster.csv", "teams.csv", "mine.csv", "mine.csv"):
        platform = platform_type()
        uploads = {ANN: {"a.ipynb": scored_notebook(3)}, BO: {"a.ipynb": scored_notebook(4)}}
        adjustments = [["Smith, Ann", "00.5", "0.5", "Half, at best."], ["Bo Lee", "00", "8.5 of 10", ""]]
        tables = {
            "roster.csv": quote(platform.export(0)),
            "teams.csv": quote([["Name", "Team"], ["Smith, Ann", "red"], ["Wu, Di", "red"]]),
            "mine.csv": quote([HEADER.strip().split(","), *adjustments]),
        }
        strays = [f"stray.{suffix}" for suffix in random.sample(["py", "sql", "png", "pdf", "zip", "7z"], 3)]
        for name in strays:
            uploads.setdefault(random.choice([ANN, BO, CY]), {})[name] = random.choice(["", EXPORT])
        for person, files in uploads.items():
            platform.submit(0, person, files)
        line = 0
        if table := tables.get(damaged):
            line = random.randint(2, len(table))
            row = table[line - 1]
            at = random.randrange(len(row))
            cell = row[at]
            changes = {
                f",{cell}",
                f"{cell},",
                f"{cell},7",
                f"{cell},x",
                cell.strip('"'),
                cell.replace(".", ","),
            }
            row[at] = random.choice(sorted(changes - {cell}))
        for name, table in tables.items():
            (graded.folder / name).write_text(join(table))
        shutil.rmtree(graded.folder / "grades", ignore_errors=True)

        options = ("--roster=roster.csv", "--teams=teams.csv", "--adjustments=mine.csv", *platform.options(0))
        result = graded.grade(*options, paths=[graded.download(platform.download(0))])

        if f"{damaged}, line {line}: " in result.output:
            assert result.exit_code == 1
            continue
        assert result.exit_code == (CY in uploads), result.output
        assert ("Young" in result.output.splitlines()[-1]) == (CY in uploads)
        ann, bo, _, di = graded.read_marks(platform.header(0))
        assert (ann, bo, di) == ("11.67", "17", "10"), tables
        assert all(name in graded.read_report("grades.md") for name in strays)
