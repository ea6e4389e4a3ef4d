"""Tests the helpers with which lesson 09 prices and saves plans."""

from __future__ import annotations

import base64
import re

from aurora_lab.course.scenarios.lesson_09 import compare_storage_types, print_dollars, save_plan
from aurora_lab.course.views.bill_picture import SECTION_COLORS, bill_svg

PLAN = """
[cluster]
instances = [ { class = "db.r6g.large" } ]
requests = [ { per_second = 100, page_reads = 1 } ]
"""


def test_saving_again_keeps_the_learners_numbers(tmp_path, capsys):
    file = tmp_path / "mine.toml"
    save_plan(PLAN, str(file))
    assert file.read_text() == PLAN.lstrip()
    file.write_text("my numbers")
    save_plan(PLAN, str(file))
    assert file.read_text() == "my numbers"
    assert "already exists" in capsys.readouterr().out


def test_plan_is_shown_as_a_bar_and_a_column_for_each_storage_type():
    output = compare_storage_types(PLAN)._repr_mimebundle_()
    *table, storage, writes = output["text/plain"].splitlines()
    assert ("no storage_gb" in storage, "no log_writes" in writes) == (True, True)
    assert [line.split() for line in table] == [
        ["Standard", "I/O-Optimized"],
        ["compute", "$189.80", "$246.74"],
        ["I/O", "$52.56", "$0.00"],
        ["total", "$242.36", "$246.74"],
    ]
    picture = base64.b64decode(re.search(r"base64,([\w+/=]+)", output["text/html"])[1]).decode()
    assert ">$242.36<" in picture
    assert "same cost" not in picture


def test_invalid_plan_gets_a_card_instead_of_a_traceback():
    assert "not valid TOML" in repr(compare_storage_types(PLAN.replace("100", "10 * 10")))


def test_break_even_chart_uses_no_color_of_a_section():
    comparison = compare_storage_types(PLAN).comparison
    _, chart = bill_svg([comparison.standard], comparison).split("cost by number of I/Os")
    assert [color for color in SECTION_COLORS.values() if color in chart] == []


def test_amounts_are_rounded_to_cents_and_blanks_stay(capsys):
    print_dollars({"a": 5282.280000000001, "b": ..., "c": float("nan")}, "month")
    assert capsys.readouterr().out == "month | a: $5,282.28 | b: ... | c: nan\n"
