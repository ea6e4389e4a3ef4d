"""Tests the I/O model of log-only and page writes against Table 1 of the 2017 paper (FACTS 2.1, 2.2)."""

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

AURORA_TPS = PAPER_TRANSACTIONS["Aurora"] / PAPER_SECONDS


def test_published_io_counts_give_published_ratios() -> None:
    published = Comparison(PAPER_IOS["mirrored MySQL"], PAPER_IOS["Aurora"])
    assert published.database_io_ratio == pytest.approx(7.79, abs=0.01)
    assert int(published.storage_node_io_ratio) == 46
    assert round(PAPER_TRANSACTIONS["Aurora"] / PAPER_TRANSACTIONS["mirrored MySQL"]) == 35


def test_model_reproduces_io_counts_of_2017_aurora_paper() -> None:
    model = Comparison(PageWrites().ios().total, LogOnly().ios(AURORA_TPS).total)
    assert model.page_ios == pytest.approx(PAPER_IOS["mirrored MySQL"], rel=0.03)
    assert model.log_ios == pytest.approx(PAPER_IOS["Aurora"], rel=0.03)
    assert model.database_io_ratio == pytest.approx(7.79, rel=0.05)
    assert model.storage_node_io_ratio == pytest.approx(46.7, rel=0.05)


def simulate_page_ios(seed: int, scale: int = 50) -> float:
    """Return page writes per transaction in one checkpoint interval, on a database `scale` times smaller."""
    rng, model, load = random.Random(seed), PageWrites(), Workload()
    transactions = round(model.transactions_per_checkpoint / scale)
    changed: set[tuple[int, int]] = set()
    for _ in range(transactions):
        for kind, changes in enumerate((load.table_changes, load.index_changes)):
            pages = round(load.page_counts[kind] / scale)
            changed.update((kind, rng.randrange(pages)) for _ in range(changes))
    return len(changed) / transactions


def simulate_log_ios(model: LogOnly, rate: float, seed: int, seconds: float = 1.0) -> float:
    """Return log I/Os per transaction, with Poisson arrivals and records spread over the protection groups."""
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
def test_simulated_page_and_log_ios_match_formulas(seed: int) -> None:
    assert simulate_page_ios(seed) == pytest.approx(PageWrites().ios().pages, rel=0.03)
    assert simulate_log_ios(LogOnly(), AURORA_TPS, seed) == pytest.approx(
        LogOnly().ios(AURORA_TPS).total, rel=0.06
    )


@given(st.floats(1, 1e5), st.floats(1.1, 10))
def test_higher_transaction_rate_lowers_log_ios_per_transaction(rate: float, factor: float) -> None:
    assert LogOnly().ios(rate * factor).total < LogOnly().ios(rate).total


def test_unbatched_transaction_in_one_protection_group_costs_six_ios() -> None:
    one_group = LogOnly(Workload(data_bytes=LogOnly().group_bytes))
    assert simulate_log_ios(one_group, rate=1, seed=3, seconds=200) == pytest.approx(6, rel=0.02)


@given(st.floats(1, 1e5))
def test_larger_redo_log_reduces_page_writes_but_not_log_writes(capacity: float) -> None:
    small, large = (
        replace(PageWrites(), log_capacity_bytes=each * MIB).ios() for each in (capacity, 2 * capacity)
    )
    assert large.pages < small.pages
    assert large.log == small.log


def test_six_log_copies_need_fewer_ios_than_page_writes() -> None:
    # Data pages outweigh all other writes together.
    pages = PageWrites().ios()
    assert pages.pages > pages.log + pages.binary_log + pages.double_write
    assert LogOnly(copies=6).ios(AURORA_TPS).total < pages.total
