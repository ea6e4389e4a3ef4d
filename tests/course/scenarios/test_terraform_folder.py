"""Tests that lesson 21 works only in a folder of its own."""

import pytest

from aurora_lab.course.scenarios.terraform_folder import ForeignFolderError, claim_folder
from support.releases.notebooks import read_released


@pytest.mark.parametrize("name", ["main.tf", "network.tf", "terraform.tfstate", "tfplan"])
def test_folder_with_a_learners_configuration_is_refused_unchanged(tmp_path, name):
    (tmp_path / name).write_text("mine")
    with pytest.raises(ForeignFolderError, match=f"didn't write: {name}"):
        claim_folder(tmp_path)
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == {name: "mine"}


def test_claimed_folder_stays_the_lessons_whatever_is_written_there(tmp_path):
    claim_folder(folder := tmp_path / "toyshop")
    (folder / "main.tf").write_text("edited")
    claim_folder(folder)
    assert (folder / "main.tf").read_text() == "edited"


def test_folder_without_a_marker_is_recognized(tmp_path):
    cells = read_released("115121be", "21").cells
    (source,) = (cell.source for cell in cells if cell.source.startswith("%%writefile toyshop/main.tf"))
    (tmp_path / "main.tf").write_text(source.partition("\n")[2])
    claim_folder(tmp_path)
    assert len(list(tmp_path.iterdir())) == 2
