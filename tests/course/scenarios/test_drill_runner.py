"""Tests the limits and the output of a notebook's drill, and its cluster while it is graded."""

from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import ANY

import psycopg
import pytest

from aurora_lab.course.scenarios import drill_runner
from aurora_lab.course.scenarios.drill_runner import NotebookCluster, run_cell_drill
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.testing import cluster as cluster_module
from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.drill.options import DrillOptions
from aurora_lab.testing.drill.outcome import DrillError, Limits, Outcome
from support.fakes.script import resolve_answer
from support.fakes.shift_cluster import FakeShiftCluster


@pytest.fixture
def region(fakes):
    info = SimpleNamespace(token="token", address="127.0.0.1", port=5432)
    fakes.patch_imports(drill_runner, require_region_info=lambda home: home.folder and info)
    fakes.patch_imports(cluster_module, require_region_info=lambda _home: info)
    fakes.patch(ProgramCluster, "endpoint_addresses", lambda _self: {"writer": "127.0.0.2"})
    return info


@pytest.fixture
def cluster(fakes, region):  # noqa: ARG001 - it replaces the real one
    fake = FakeShiftCluster(fakes)
    cluster = NotebookCluster(fake.home, fake.name, fake.login)
    cluster.connect, cluster.status = fake.connect, fake.status
    cluster.writer_and_readers = fake.writer_and_readers
    return cluster


@pytest.fixture
def drill(fakes):
    """Set `result` to the drill's outcomes. Afterward, the other attributes say how it was run."""
    seen = SimpleNamespace(result=DrillError("It never wrote."), statements=[], plotted=[])

    def build_drill(_cluster, program, options):
        def run(incidents, *, in_order, on_outcome):
            seen.incidents = [item.name for item in incidents if in_order]
            seen.source = Path(program[1]).read_text(encoding="utf-8")
            options.progress("it runs")
            for outcome in resolve_answer(seen.result):
                on_outcome(outcome)
            return seen.result

        seen.options = options
        return SimpleNamespace(run=run)

    fakes.patch_imports(drill_runner, Drill=build_drill, ProgramUnderTest=lambda command, *_: command)
    fakes.patch_imports(drill_runner, build_program_environment=lambda *_: {})
    fakes.patch_imports(drill_runner, resolvable_endpoints=lambda *_: nullcontext())
    fakes.patch_imports(drill_runner, execute_on_writer=lambda _cluster, sql: seen.statements.append(sql))
    fakes.patch_imports(drill_runner, query_recorder=lambda *_: [[0, "pizzeria-1", "7"]])
    fakes.patch_imports(drill_runner, plot_timeline=lambda writes, *_: seen.plotted.extend(writes))
    return seen


@pytest.mark.parametrize(("token", "factor"), [("token", 1), ("", 3)])
def test_graded_drill_has_three_times_as_long(fakes, region, cluster, drill, *, token, factor):
    region.token = token
    fakes.clusters["pizzeria"]["Status"] = "failing-over"
    fakes.clock.at(2, lambda: fakes.clusters["pizzeria"].update(Status="available"))
    assert run_cell_drill("print(1)", cluster, ["old-names", "az"]) is None
    assert drill.options == DrillOptions(
        Limits(8 * factor), ANY, ANY, first_write_timeout=20 * factor, history_table="unfinished_notes"
    )
    assert "notes_old_names_az" in drill.statements[0]
    assert (drill.incidents, drill.source) == (["old-names", "az"], "\nprint(1)")
    assert fakes.printed() == [
        "Waiting until all instances of pizzeria have recovered.",
        "It never wrote.",
    ]


@pytest.mark.parametrize(
    ("fields", "lines"),
    [
        (
            {"last_line": "AdminShutdown"},
            [
                "Your program kept writing after each fault, and was still running when the drill stopped it.",
                "It got past errors such as: AdminShutdown",
            ],
        ),
        ({"mistakes": ["hangs"]}, ["Your program was still running when the drill ended."]),
        (
            {"exit_code": 3, "mistakes": ["ended"], "last_line": "AdminShutdown"},
            ["Your program ended with exit code 3.", "The last error that it printed: AdminShutdown"],
        ),
    ],
)
def test_drill_is_plotted_and_leaves_the_verdict_to_the_card(fakes, cluster, drill, fields, lines):
    drill.result = [Outcome("crash", "it happened", **fields)]
    run_cell_drill("", cluster, ["crash"])
    assert fakes.printed() == lines
    assert [(write.instance, write.number) for write in drill.plotted] == [("pizzeria-1", "7")]
    assert "notes_crash" in drill.statements[0]


@pytest.mark.parametrize(
    "result", [[Outcome("crash", "", skipped="it broke", went_wrong=True)], TimeoutError("it broke")]
)
def test_drill_that_fails_itself_leaves_no_history_to_judge(fakes, cluster, drill, result):
    drill.result = result
    run_cell_drill("", cluster, ["crash"])
    assert fakes.printed() == ["There is no result: it broke", "Run this cell again."]
    assert (drill.statements, drill.plotted) == ([], [])


@pytest.mark.parametrize(
    ("token", "address", "rows"), [("token", "127.0.0.2", [["admin"]]), ("", "127.0.0.1", [[7]])]
)
def test_cluster_without_the_regions_token_uses_the_learners_login(
    fakes, region, cluster, *, token, address, rows
):
    region.token = token
    fakes.lab.answers["sql"] = {"rows": [["admin"]]}
    fakes.db.answers["select"] = lambda value: [(value,)]
    assert cluster.execute_as_admin("pizzeria-2", "select %s", 7) == rows
    assert fakes.db.logins("select") == [{"host": "pizzeria-2.rds.test"}] * (not token)
    assert (cluster.endpoint_addresses(), cluster.port) == ({"writer": address}, 5433)


def test_instance_that_is_down_raises_the_regions_error(fakes, region, cluster):
    fakes.db.expect("checkpoint")
    region.token = ""
    assert cluster.execute_as_admin("pizzeria-2", "checkpoint") == []
    fakes.db.connect_answer = psycopg.OperationalError("gone")
    with pytest.raises(RegionError, match=r"^gone$"):
        cluster.execute_as_admin("pizzeria-2", "checkpoint")


def test_cluster_is_healthy_enough_as_soon_as_it_has_a_writer(fakes, cluster):
    fakes.instances["pizzeria-1"]["DBInstanceStatus"] = "rebooting"
    with pytest.raises(TimeoutError, match="for 2 s: pizzeria has a writer"):
        cluster.wait_until_healthy(2)
    fakes.writers["pizzeria"] = "pizzeria-2"
    fakes.clusters["pizzeria"]["Status"] = "failing-over"
    fakes.clock.at(5, lambda: fakes.clusters["pizzeria"].update(Status="available"))
    cluster.wait_until_healthy()
    assert fakes.clock.now == 5
