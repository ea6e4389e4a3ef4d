"""Tests that the lab keeps a learner's file that has the name of one of its own."""

from aurora_lab.course.learner_files import is_lab_file, set_learners_file_aside


def is_ours(content):
    return content == b"ours"


def test_each_foreign_file_gets_a_new_name(tmp_path):
    path = tmp_path / "school.sql"
    for text, name in (("first", "school.yours.sql"), ("second", "school.yours-2.sql")):
        path.write_text(text)
        assert set_learners_file_aside(path, is_ours).endswith(f"to {name}.")
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == {
        "school.yours.sql": "first",
        "school.yours-2.sql": "second",
    }


def test_labs_file_and_missing_file_are_left_alone(tmp_path):
    path = tmp_path / "school.sql"
    assert set_learners_file_aside(path, is_ours) == ""
    path.write_text("ours")
    assert set_learners_file_aside(path, is_ours) == ""
    assert list(tmp_path.iterdir()) == [path]


def test_symlink_is_the_learners_even_if_it_is_broken(tmp_path):
    path, target = tmp_path / "school.sql", tmp_path / "elsewhere"
    path.symlink_to(target)
    target.write_text("ours")
    assert not is_lab_file(path, is_ours)
    target.unlink()
    assert set_learners_file_aside(path, is_ours)
    assert (tmp_path / "school.yours.sql").readlink() == target
