"""Tests how lesson 09 counts I/Os, reads the bill, and prices and saves plans."""

import base64
import re
from types import SimpleNamespace

import pytest

from aurora_lab.course.scenarios import lesson_09
from aurora_lab.course.scenarios.lesson_09 import (
    CostScenario,
    compare_storage_types,
    plot_break_even,
    price_plan,
    print_dollars,
    save_plan,
)
from aurora_lab.course.views.bill_picture import SECTION_COLORS, bill_svg
from support.fakes.script import in_turn

pytestmark = pytest.mark.extended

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
    *table, storage, writes, others = output["text/plain"].splitlines()
    assert ("no storage_gb" in storage, "no log_writes" in writes) == (True, True)
    assert "data transfer" in others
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


@pytest.mark.parametrize(
    ("commits", "wal_bytes", "images", "billed"),
    [
        (3, 100, 0, 3),
        (1, 8192, 0, 2),
        (1, 8193, 0, 3),
        (1, 500, 1, 1),
        # Measured for the inserts of 09.4, before and after a restart.
        (1, 386_520, 0, 95),
        (1, 2_842_781, 323, 95),
    ],
)
def test_log_writes_are_billed_per_started_4_kb_without_page_images(
    fakes, commits, wal_bytes, images, billed
):
    fakes.db.expect("pg_stat_force_next_flush", "parcel")
    fakes.db.answers["pg_stat_wal"] = in_turn(
        [(10, 20, 30, 5)], [(17, 20 + commits, 30 + wal_bytes, 5 + images)]
    )
    assert CostScenario(fakes.cluster).execute("table parcel", ["table parcel"] * 2) == (7, billed)


@pytest.mark.parametrize(("dead_rows", "seconds"), [((5, 0), 0), ((5,), 20)])
def test_vacuum_is_repeated_while_deleted_rows_are_left(fakes, dead_rows, seconds):
    fakes.db.expect("pg_stat_force_next_flush", "parcel")
    fakes.db.answers = {
        "pg_stat_wal": [(0, 0, 0, 0)],
        "n_dead_tup": in_turn(*([(count,)] for count in dead_rows)),
    }
    CostScenario(fakes.cluster).vacuum_parcels()
    assert len(fakes.db.find("vacuum parcel")) >= 2
    assert fakes.printed()[-1:] == ["VACUUM has left some deleted rows."] * bool(seconds)
    assert round(fakes.clock.now) == seconds


def set_bills(fakes, *bills):
    next_bill = in_turn(
        *([SimpleNamespace(what=what, quantity=amount) for what, amount in bill] for bill in bills)
    )
    fakes.patch_imports(lesson_09, price_book=dict)
    fakes.patch_imports(
        lesson_09, compute_cluster_bill=lambda *_: SimpleNamespace(bill=SimpleNamespace(lines=next_bill()))
    )


def test_usage_adds_up_the_bills_lines_once_it_has_both_kinds_of_io(fakes):
    early = [("db.r6g.large", 1), ("db.r6g.large", 0.5), ("page reads", 2)]
    set_bills(fakes, early, [*early, ("log writes", 0.000003)])
    cost = CostScenario(fakes.cluster)
    assert cost.usage() == {"db.r6g.large": 1.5, "db.r6g.xlarge": 0, "page reads": 2_000_000, "log writes": 3}
    assert (cost.billed_hours("db.r6g.large"), cost.billed_hours("db.t4g.medium")) == (1.5, 0)


def test_usage_says_if_cloudwatch_has_no_ios_in_time(fakes):
    set_bills(fakes, [("db.r6g.xlarge", 2)])
    assert CostScenario(fakes.cluster).usage() == {"db.r6g.xlarge": 2, "page reads": 0, "log writes": 0}
    assert fakes.printed()[-1] == "CloudWatch has no I/Os yet. To keep waiting, run this cell again."
    assert round(fakes.clock.now) == 150


def test_priced_plan_prints_its_lines_total_and_notes(fakes):
    assert price_plan(PLAN) == 242.36
    compute, reads, total, _, *notes = fakes.printed()
    assert {note.partition(" ")[0] for note in notes} == {"note:"}
    assert [compute, reads, total] == [
        "    189.80  compute: db.r6g.large",
        "     52.56  I/O: page reads",
        "    242.36  dollars a month",
    ]


@pytest.mark.parametrize(("answer", "plot"), [(2e8, "break_even"), (..., "break_even_unanswered")])
def test_break_even_plot_shows_where_the_storage_types_cost_the_same(fakes, assert_plot, answer, plot):
    prices = {"storage.standard": 0.1, "storage.io-optimized": 0.225, "io.standard": 0.2}
    fakes.patch_imports(
        lesson_09, price_book=lambda: {name: SimpleNamespace(price=price) for name, price in prices.items()}
    )
    plot_break_even(0.5, 0.65, 100, answer)
    assert_plot(plot)
