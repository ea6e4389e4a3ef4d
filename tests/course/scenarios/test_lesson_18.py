"""Tests the file that lesson 18's scenario writes."""

from __future__ import annotations

from unittest.mock import Mock

from aurora_lab.course.scenarios.lesson_18 import DUMP, SchoolScenario


def test_dump_keeps_a_learners_file_of_the_same_name(tmp_path):
    (tmp_path / "school.sql").write_text("mine")
    for _ in range(2):
        SchoolScenario(Mock()).write_dump(str(tmp_path / "school.sql"))
    files = {file.name: file.read_text(encoding="utf-8") for file in tmp_path.iterdir()}
    assert files == {"school.sql": DUMP, "school.yours.sql": "mine"}
