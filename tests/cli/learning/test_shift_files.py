"""Tests what `aurora-lab shift` plans, prints and writes, with a fake shop and a night that ends at once."""

import os
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.cli import context
from aurora_lab.cli.learning import shift
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.own_words import VARIANT_METADATA_KEY, derive_shift_seed
from aurora_lab.course.shift.incidents import CAUSES
from aurora_lab.course.shift.planning import plan_replay, plan_shift
from aurora_lab.course.shift.record import Outcome, ShiftRecord, save_shift
from aurora_lab.course.shift.report import render_shift_report
from aurora_lab.course.shift.shop import PROGRAMS
from aurora_lab.course.shift.submission import build_submission_notebook, format_login_kwargs
from aurora_lab.testing.cluster import Login
from support import marks
from support.fakes.script import patch_imports

pytestmark = [marks.isolated_cli, pytest.mark.usefixtures("region")]

MISSED = Outcome("old password", "loyalty", 200.0, 9.0, False, ["till", "lock"])
CLUSTER = SimpleNamespace(
    endpoint="shop.test", reader_endpoint="ro.test", login=Login("owner", "secret", "pizza")
)


class Night:
    """The shop and its runner. `during` is called in place of the incidents."""

    def __init__(self, home) -> None:
        self.home = home
        self.events: list[str] = []
        self.outage = ""
        self.during = lambda: None

    def create_shop(self, cluster, seed):
        assert (cluster, os.environ["PGPASSWORD"], os.environ["PGDATABASE"]) == (CLUSTER, "secret", "pizza")
        self.seed = seed
        return SimpleNamespace(
            open=lambda: self.events.append("open"),
            close=lambda: self.events.append("close"),
            outage_reason=lambda: self.outage,
        )

    def create_runner(self, shop, seed, minutes, print_line, read_lines):
        assert (seed, shop.outage_reason()) == (self.seed, self.outage)
        self.minutes, self.print_line, self.read_lines = minutes, print_line, read_lines
        return self

    def run(self, planned, is_replay):
        self.planned, self.is_replay, self.typed = planned, is_replay, self.read_lines()
        self.record = ShiftRecord(self.seed, self.minutes, "2027-01-02", len(planned), [MISSED])
        save_shift(self.home, self.record)
        self.during()


@pytest.fixture
def night(monkeypatch, home, tmp_path) -> Night:
    night = Night(home)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "200")
    patch_imports(monkeypatch, context, clean_up_orphans=lambda: None)
    patch_imports(monkeypatch, shift, recreate_cluster=lambda home: home.info() and CLUSTER)
    patch_imports(monkeypatch, shift, Shop=night.create_shop, ShiftRunner=night.create_runner)
    return night


@pytest.fixture
def run_shift(run_cli, night, tmp_path):  # noqa: ARG001
    def run(*options: str):
        (tmp_path / "typed").write_bytes(b"till lock\n")
        with (tmp_path / "typed").open("rb") as typed:
            result = run_cli("shift", *options, input=typed)
        assert result.exit_code == 0, result.output
        return result.stdout

    return run


def test_shift_explains_itself_and_leaves_a_report_with_a_notebook(run_shift, night, tmp_path):
    output = run_shift("--seed", "0")
    assert (night.planned, night.minutes, night.is_replay) == (plan_shift(0), 45, False)
    assert (night.events, night.typed) == (["open", "close"], ["till lock"])
    (page,) = (Path(path.name) for path in tmp_path.glob("shift-20??-??-??-????.md"))
    report, notebook = page.read_text(encoding="utf-8"), page.with_suffix(".ipynb")
    assert report == render_shift_report(night.record) == run_shift("--last")
    assert output.endswith(
        f"\n{report}This report is in {page}. The cluster pizzeria is kept until the next shift.\n"
    )
    assert notebooks.read(notebook) == build_submission_notebook(0, format_login_kwargs(CLUSTER), [MISSED])
    assert (
        '\n    eval "$(aurora-lab env)"\n    export PGHOST=shop.test\n    export READER=ro.test\n' in output
    )
    assert all(f"\n    {cause:12} {meaning}\n" in output for cause, meaning in CAUSES.items())
    assert f"\nThe programs are {', '.join(PROGRAMS)}." in output
    assert f"put your fixes into {notebook}," in output


def test_replay_of_missed_incidents_is_shorter_and_has_no_notebook(run_shift, night, home):
    previous = ShiftRecord(7, 45, "2027-01-01", 5, [MISSED, Outcome("no index", "vouchers", 1.0, 1.0, False)])
    save_shift(home, previous)
    night.outage = "the cluster is gone"
    output = run_shift("--missed", "--seed", "3", "--minutes", "10", "--page", "night.md")
    assert (night.planned, night.minutes, night.is_replay) == (plan_replay(previous, 3), 4, True)
    assert output.endswith("This report is in night.md.\n")
    assert not Path("night.ipynb").exists()


@pytest.mark.parametrize("is_own_seed", [True, False])
def test_personalized_course_has_its_own_shift_whose_report_hides_the_remedies(
    run_shift, night, course, is_own_seed
):
    notebook = notebooks.new_notebook()
    notebook.metadata[VARIANT_METADATA_KEY] = "abc123"
    (course / "06_mine.ipynb").write_text(notebooks.dumps(notebook))
    own_seed = derive_shift_seed("abc123")
    run_shift("--page", "night.md", *([] if is_own_seed else ["--seed", str(own_seed + 1)]))
    assert (night.seed == own_seed) == is_own_seed
    report = Path("night.md").read_text(encoding="utf-8")
    assert ("valid until" not in report, run_shift("--last")) == (is_own_seed, report)
    assert notebooks.read(Path("night.ipynb")).metadata[VARIANT_METADATA_KEY] == "abc123"


def test_shift_without_a_seed_draws_one(run_shift, night, monkeypatch):
    monkeypatch.setattr("random.SystemRandom.randrange", lambda _self, stop: stop - 1)
    run_shift()
    assert (night.seed, night.planned) == (65535, plan_shift(65535))


@pytest.mark.parametrize("edited", ["before", "during"])
def test_learners_notebook_is_never_overwritten(run_shift, night, edited):
    def edit() -> None:
        Path("night.ipynb").write_text("my fixes")

    if edited == "before":
        edit()
    else:
        night.during = edit
    run_shift("--page", "night.md")
    assert Path("night.ipynb").read_text() == "my fixes"


def test_ctrl_c_still_writes_the_report_and_closes_the_shop(run_shift, night):
    def interrupt() -> None:
        Path("night.ipynb").unlink()
        raise KeyboardInterrupt

    night.during = interrupt
    assert "\nThe night was cut short.\n" in run_shift("--page", "night.md")
    assert (night.events, [path.name for path in Path().glob("night.*")]) == (["open", "close"], ["night.md"])


def test_long_lines_break_between_words_and_timed_ones_are_indented(run_shift, night, monkeypatch):
    monkeypatch.setenv("COLUMNS", "24")
    night.during = lambda: night.print_line(
        "1:05  The phone rings: nobody sells\nN1 Everybody is selling again"
    )
    assert "\n1:05  The phone rings:\n      nobody sells\nN1 Everybody is selling\nagain\n" in run_shift()


def test_terminal_gets_rendered_text_but_commands_as_they_are(monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    commands = f"    psql -c '{'select 1; ' * 9}'\n    aws rds **list**\n"
    shift._print_report(f"**Fixed** in time\n\n{commands}\nThe `end`\n")
    before, _, after = capsys.readouterr().out.partition(commands)
    assert ("Fixed" in before, "**" in before, "end" in after, "`" in after) == (True, False, True, False)


def test_typed_lines_are_returned_once_they_are_complete():
    read_end, write_end = os.pipe()
    with os.fdopen(read_end), os.fdopen(write_end, "wb", buffering=0) as keyboard:
        read_lines = shift.NonBlockingLineReader(read_end)
        assert read_lines() == []
        keyboard.write(b"till \xff\n\nref")
        assert read_lines() == ["till \ufffd", ""]
        keyboard.write(b"unds lock\nunfinished")
        keyboard.close()
        assert (read_lines(), read_lines()) == (["refunds lock"], [])
