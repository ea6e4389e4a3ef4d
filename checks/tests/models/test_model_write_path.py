"""Log only against page writes: Table 1 of the 2017 paper (FACTS 2.1, 2.2)."""

from __future__ import annotations

import random
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.models.write_path import (
    MIB,
    PAPER_IOS,
    PAPER_SECONDS,
    PAPER_TRANSACTIONS,
    Comparison,
    LogOnly,
    PageWrites,
    Workload,
)

AURORAS_RATE = PAPER_TRANSACTIONS["Aurora"] / PAPER_SECONDS


def test_the_papers_own_arithmetic() -> None:
    paper = Comparison(PAPER_IOS["mirrored MySQL"], PAPER_IOS["Aurora"])
    assert paper.database_io_ratio == pytest.approx(7.79, abs=0.01)
    assert int(paper.storage_node_io_ratio) == 46
    assert round(PAPER_TRANSACTIONS["Aurora"] / PAPER_TRANSACTIONS["mirrored MySQL"]) == 35


def test_the_model_comes_to_the_papers_figures() -> None:
    model = Comparison(PageWrites().ios().total, LogOnly().ios(AURORAS_RATE).total)
    assert model.page_ios == pytest.approx(PAPER_IOS["mirrored MySQL"], rel=0.03)
    assert model.log_ios == pytest.approx(PAPER_IOS["Aurora"], rel=0.03)
    assert model.database_io_ratio == pytest.approx(7.79, rel=0.05)
    assert model.storage_node_io_ratio == pytest.approx(46.7, rel=0.05)


def page_ios(seed: int, scale: int = 50) -> float:
    """Written pages for each transaction, by drawing those of one window, on a database `scale` times smaller."""
    rng, model, load = random.Random(seed), PageWrites(), Workload()
    transactions = round(model.transactions_per_checkpoint / scale)
    changed: set[tuple[int, int]] = set()
    for _ in range(transactions):
        for kind, changes in enumerate((load.table_changes, load.index_changes)):
            pages = round(load.page_counts[kind] / scale)
            changed.update((kind, rng.randrange(pages)) for _ in range(changes))
    return len(changed) / transactions


def log_ios(model: LogOnly, rate: float, seed: int, seconds: float = 1.0) -> float:
    """By letting transactions come at random times, their records spread over the protection groups."""
    rng = random.Random(seed)
    sent_at = [0.0] * model.protection_groups
    now, transactions, buffers = 0.0, 0, 0
    while now < seconds:
        now += rng.expovariate(rate)
        transactions += 1
        for _ in range(model.workload.pages_changed):
            group = rng.randrange(model.protection_groups)
            if now >= sent_at[group]:
                sent_at[group] = now + model.open_seconds
                buffers += 1
    return model.copies * buffers / transactions


@pytest.mark.parametrize("seed", range(3))
def test_simulation_and_formula_agree(seed: int) -> None:
    assert page_ios(seed) == pytest.approx(PageWrites().ios().pages, rel=0.03)
    assert log_ios(LogOnly(), AURORAS_RATE, seed) == pytest.approx(
        LogOnly().ios(AURORAS_RATE).total, rel=0.06
    )


@given(st.floats(1, 1e5), st.floats(1.1, 10))
def test_more_load_fills_the_buffers_better(rate: float, times: float) -> None:
    assert LogOnly().ios(rate * times).total < LogOnly().ios(rate).total


def test_a_lonely_transaction_goes_to_all_copies_of_each_group_that_it_changes() -> None:
    one_group = LogOnly(Workload(data_bytes=LogOnly().group_bytes))
    assert log_ios(one_group, rate=1, seed=3, seconds=200) == pytest.approx(6, rel=0.02)


@given(st.floats(1, 1e5))
def test_more_log_saves_page_writes_and_no_log_writes(capacity: float) -> None:
    less, more = (
        replace(PageWrites(), log_capacity_bytes=each * MIB).ios() for each in (capacity, 2 * capacity)
    )
    assert more.pages < less.pages
    assert more.log == less.log


def test_six_copies_cost_less_than_pages() -> None:
    # Even without sharing buffers between as many groups: the pages are what costs.
    pages = PageWrites().ios()
    assert pages.pages > pages.log + pages.binary_log + pages.double_write
    assert LogOnly(copies=6).ios(AURORAS_RATE).total < pages.total
