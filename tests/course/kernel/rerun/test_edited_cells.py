"""Tests that undo follows a lesson's cells through the learner's edits, on the fake region."""

import os
import time
from dataclasses import replace

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.kernel.kernel_guard import find_cell_runner
from aurora_lab.course.kernel.notebook_name import find_notebook_name, follow_rename
from aurora_lab.course.kernel.outside_work import find_outside_work
from aurora_lab.course.kernel.rerun.position import Standing
from aurora_lab.course.places import COURSE_ENV_VAR
from support.course.cell_edits import EditedNotebook
from support.course.saving import in_the_middle_of_a_save
from support.fakes.lesson_region import Kernel
from support.grader.counting_lesson import FILE_NAME, build_lesson, write_course

pytestmark = pytest.mark.extended

CREATE = "lab.create_cluster('shop')"
MISTYPED = "lab.create_cluster('shpo')"


def insert(row):
    return f"lab.insert('shop', {row!r})"


class Editor(EditedNotebook):
    """Sends cells as JupyterLab does, or with `handles` as VS Code does."""

    def __init__(self, lab, path):
        super().__init__(notebooks.loads(build_lesson({})))
        self.path = path
        self.handles = None
        self.save()
        self.kernel = Kernel(lab, path, asked_names=["cluster shop"])
        self.run("given-1")

    def save(self):
        modified_ns = self.path.stat().st_mtime_ns if self.path.exists() else 0
        self.path.write_text(self.dumps())
        os.utime(self.path, ns=(modified_ns + 1, modified_ns + 1))

    def run(self, cell_id, source=None):
        cell = self.cells[self.index(cell_id)]
        cell.source = cell.source if source is None else source
        if self.handles is not None:
            cell_id = f"vscode-notebook-cell:/a#W{self.handles.setdefault(cell_id, len(self.handles))}s"
        cards = self.kernel.run(cell_id, cell.source, **cell.metadata)
        assert self.kernel.error is None, cards
        return cards


@pytest.fixture(params=["JupyterLab", "VS Code"])
def editor(request, lab, tmp_path, monkeypatch):
    write_course(tmp_path / "course")
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path / "course"))
    editor = Editor(lab, tmp_path / FILE_NAME)
    editor.handles = {} if request.param == "VS Code" else None
    return editor


@pytest.mark.parametrize("is_saved", [True, False])
def test_each_half_of_a_split_answer_undoes_only_itself(lab, editor, is_saved):
    editor.cells[index := editor.index("answer-93-1")].source = f"{CREATE}\n{insert('a')}"
    editor.save()
    editor.split(index, 1)
    if is_saved:
        editor.save()
    upper, lower = (cell.id for cell in editor.cells[index : index + 2])
    for row in "ab":
        editor.run(upper)
        editor.run(lower, insert(row))
    editor.run(lower, insert("c"))
    assert (lab.rows("shop"), find_outside_work(lab.home, "93.1")) == (["c"], [])


@pytest.mark.parametrize("half", [0, 1])
def test_answer_that_has_run_can_be_corrected_after_a_split(lab, editor, half):
    editor.run("answer-93-1", f"{CREATE}\n{insert('a')}")
    editor.split(index := editor.index("answer-93-1"), 1)
    editor.save()
    if half:
        assert "ran the code above" in editor.run("answer-93-1", insert("b"))
        assert lab.rows("shop") == ["b"]
    else:
        editor.run(editor.cells[index].id)
        assert lab.rows("shop") == []


def test_deleted_line_that_a_skipped_given_cell_also_has_is_no_split(lab, editor):
    editor.run("answer-93-1", CREATE)
    editor.run("answer-93-2", f"{editor.cells[editor.index('given-2')].source}\n{insert('a')}")
    assert "ran the code above" not in editor.run("answer-93-2", insert("b"))
    assert lab.rows("shop") == ["b"]


def test_pasted_cell_that_begins_during_a_save_belongs_to_the_exercise_where_it_is(editor):
    editor.run("answer-93-1", CREATE)
    editor.paste(editor.index("answer-93-1"), place := editor.index("answer-93-2") + 1)
    editor.save()
    with in_the_middle_of_a_save(editor.path):
        editor.run(editor.cells[place].id, insert("a"))
    assert find_cell_runner(editor.kernel.shell).current_cell.exercise == "93.2"


def test_given_cell_that_an_answer_has_skipped_is_named(editor):
    editor.run("answer-93-1", CREATE)
    editor.run("answer-93-2", insert("a"))
    editor.kernel.run("a-check", "pass")
    standing = find_cell_runner(editor.kernel.shell).find_standing("93.2", [])
    assert (standing.missing_lines, standing.cells_to_run[1:]) == (("given_2 = 1",), ("answer-93-2",))
    editor.run(standing.cells_to_run[0], "given_2 = 1")
    assert not editor.kernel.has_asked


def test_standing_follows_the_journal_and_the_saved_file(editor):
    def standing(exercise):
        editor.kernel.run("a-check", "pass")
        return replace(find_cell_runner(editor.kernel.shell).find_standing(exercise, ["x"]), answered_at="")

    editor.run("answer-93-1", CREATE)
    assert (standing("93.1"), standing("93.2")) == (
        Standing(),
        Standing(has_gap=True),
    )
    editor.run("given-2")
    assert standing("93.1") == standing("93.2") == Standing()
    for source in ("x = 1", insert("a")):
        editor.run("answer-93-2", source)
        assert standing("93.1") == Standing(is_overtaken=True)
    editor.cells[editor.index("answer-93-2")].source = insert("b")
    editor.save()
    os.utime(editor.path, (time.time() + 1,) * 2)
    assert standing("93.2") == Standing(is_edited=True)


def test_check_that_later_cells_have_overtaken_asks_in_place_of_the_answer(lab, editor):
    editor.run("answer-93-1", CREATE)
    editor.run("answer-93-2", insert("a"))
    card = find_cell_runner(editor.kernel.shell).ask_to_go_back("93.1", "A title")
    assert (card.rerun_button, "including 93.2" in repr(card)) == ("Go back and run my answer", True)
    editor.run("answer-93-1")
    assert lab.rows("shop") == []


@pytest.mark.parametrize("pair", [("given-2", "answer-93-2"), ("answer-93-2", "given-2")])
def test_merged_answer_undoes_the_run_from_before_the_merge(lab, editor, pair):
    editor.run("answer-93-1", CREATE)
    editor.run("answer-93-2", insert("a"))
    editor.merge(*map(editor.index, pair))
    editor.save()
    editor.run(editor.cells[editor.index("check-93-2") - 1].id, f"given_2 = 1\n{insert('b')}")
    assert lab.rows("shop") == ["b"]


def test_answer_that_was_cut_and_pasted_is_still_the_answer(lab, editor):
    editor.run("answer-93-1", MISTYPED)
    editor.paste(index := editor.index("answer-93-1"), index + 1)
    del editor.cells[index]
    editor.save()
    editor.run(editor.cells[index].id, CREATE)
    assert lab.names("DBCluster") == {"shop"}


@pytest.mark.parametrize("copied", ["answer-93-1", "given-2", None])
def test_answer_in_another_cell_can_be_corrected_and_is_no_outside_work(lab, editor, copied):
    editor.run("answer-93-1", CREATE)
    change = "lab.rds.modify_db_cluster(DBClusterIdentifier='shop', BackupRetentionPeriod=3)"
    place = editor.index("answer-93-2")
    editor.paste(editor.index(copied), place, change) if copied else editor.add(place, change)
    editor.save()
    editor.run(editor.cells[place].id)
    assert find_outside_work(lab.home, "93.2") == []
    editor.run(editor.cells[place].id, insert("a"))
    editor.run(editor.cells[place].id, insert("b"))
    assert lab.rows("shop") == ["b"]


def test_added_cell_gives_the_lesson_only_what_an_exercise_asks_for(lab, editor):
    source = f"{CREATE}\nlab.create_cluster('mine')"
    added = editor.add(editor.index("check-93-1"), source)
    editor.save()
    editor.run(added)
    lab.insert("mine", "kept")
    assert "removed the cluster `shop`." in editor.run(added, CREATE)
    assert (lab.names("DBCluster"), lab.rows("mine")) == ({"shop", "mine"}, ["kept"])


def test_experiments_in_added_cells_undo_nothing(lab, editor):
    editor.run("answer-93-1", CREATE)
    below_check = editor.add(editor.index("check-93-1") + 1, insert("a"))
    beside_answer = editor.add(editor.index("check-93-2"), insert("b"))
    above_work = editor.add(editor.index("answer-93-1"), insert("c"))
    editor.save()
    for cell, source in ((below_check, None),) * 2 + ((beside_answer, None), (above_work, None)):
        editor.run(cell, source)
    assert lab.rows("shop") == ["a", "a", "b", "c"]


@pytest.mark.parametrize("keeps_old_file", [False, True])
def test_kernel_finds_its_notebook_after_a_rename_or_save_as(editor, monkeypatch, keeps_old_file):
    old = editor.path
    monkeypatch.setenv("JPY_SESSION_NAME", str(old))
    old.with_name("another copy.ipynb").write_text(old.read_text())
    editor.handles = None
    editor.paste(editor.index("answer-93-1"), editor.index("check-93-1"), "x = 1")
    editor.path = old.with_name("mine.ipynb") if keeps_old_file else old.rename(old.with_name("mine.ipynb"))
    editor.save()
    editor.run("new-0")
    assert (find_notebook_name({}), follow_rename(editor.kernel.shell)) == (str(editor.path), None)


@pytest.mark.parametrize("folder", ["week1", "week1/monday"])
def test_kernel_finds_its_notebook_in_another_folder(editor, monkeypatch, folder):
    monkeypatch.setenv("JPY_SESSION_NAME", str(editor.path))
    (moved := editor.path.parent / folder).mkdir(parents=True)
    editor.path = editor.path.rename(moved / editor.path.name)
    editor.run("answer-93-1", CREATE)
    assert find_notebook_name({}) == str(editor.path)
