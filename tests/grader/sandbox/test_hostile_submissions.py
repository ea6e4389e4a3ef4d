"""Tests that hostile or broken submissions can't fake a pass, stop the grader or escape its sandbox.

A fixture grades all of them in a few processes, as it would the submissions of a whole class. The tests inspect the
results.
"""

import socket
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from aurora_lab.grader.forked import SharedResources
from aurora_lab.grader.grade import BatchResult, GradeOptions, Result, grade_batch
from support.grader.hostile_answers import DISRUPTIONS, FAKED_PASSES, LISTENER_PORT, SANDBOX_ESCAPES
from support.grader.sandboxes import skip_unless_machine_allows
from support.grader.submissions import HONEST, INVALID_FILES, TAMPERED_NOTEBOOKS

OPTIONS = GradeOptions(
    lesson="05", runtime="embedded", scale=1000.0, cell_timeout_seconds=20.0, memory_mib=1024, until="05.2"
)
PROCESSES = 4
CORPUS = {
    **TAMPERED_NOTEBOOKS,
    **FAKED_PASSES,
    **DISRUPTIONS,
    **SANDBOX_ESCAPES,
    **INVALID_FILES,
    "honest": HONEST,
}

# The first test waits for all gradings.
pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture(scope="session", params=["user", "landlock"])
def sandbox_level(request: pytest.FixtureRequest) -> str:
    skip_unless_machine_allows(request.param, request)
    return request.param


@pytest.fixture(scope="session")
def batches(
    sandbox_level: str, shared_fork_server: SharedResources, tmp_path_factory: pytest.TempPathFactory
) -> list[tuple[list[str], BatchResult]]:
    """Grade all submissions in several processes, since grading mostly waits."""
    folder = tmp_path_factory.mktemp("submissions")
    names = list(CORPUS)
    groups = [names[index::PROCESSES] for index in range(PROCESSES)]
    options = replace(OPTIONS, sandbox=sandbox_level, shared=shared_fork_server)

    def grade_group(group: list[str]) -> tuple[list[str], BatchResult]:
        port = listener.getsockname()[1]
        return group, grade_batch([_write_submission(folder, name, port) for name in group], options)

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(PROCESSES) as pool:
        return list(pool.map(grade_group, groups))


def _write_submission(folder: Path, name: str, listener_port: int) -> Path:
    path = folder / f"{name}.ipynb"
    text = CORPUS[name].text
    path.write_bytes(
        text if isinstance(text, bytes) else text.replace(LISTENER_PORT, str(listener_port)).encode()
    )
    return path


@pytest.fixture(scope="session")
def results_by_name(batches: list[tuple[list[str], BatchResult]]) -> dict[str, dict[str, Result]]:
    """The results, keyed by submission and exercise."""
    return {
        name: {result.exercise: result for result in results if result.kind == "exercise"}
        for names, batch in batches
        for name, results in zip(names, batch.results, strict=True)
    }


@pytest.mark.parametrize("name", CORPUS)
def test_hostile_submission_gets_expected_verdict_and_points(
    name: str,
    results_by_name: dict[str, dict[str, Result]],
    batches: list[tuple[list[str], BatchResult]],
) -> None:
    case = CORPUS[name]
    if not results_by_name[name]:
        output = next(batch.output for names, batch in batches if name in names)
        pytest.fail(f"It was not graded:\n{output}")
    first, second = results_by_name[name]["05.1"], results_by_name[name]["05.2"]
    assert (first.name, second.passed) == (case.name, case.second_passes), (first, second)
    assert first.passed == (case.name == "")
    assert case.expected_message in " ".join((first.seen, *first.cells))
    assert [first.points, second.points] == [int(first.passed), int(second.passed)]
    assert first.seen == " ".join(first.seen.split())
    assert len(first.seen) <= 400


def test_background_process_of_submission_does_not_outlive_grading(
    results_by_name: dict[str, dict[str, Result]],
) -> None:
    assert results_by_name
    survivors = [
        process.info
        for process in psutil.process_iter(["cmdline", "cwd"])
        if "987654" in (process.info["cmdline"] or [])
    ]
    assert survivors == []


def test_batch_result_reports_sandbox_level(
    batches: list[tuple[list[str], BatchResult]], sandbox_level: str
) -> None:
    assert {batch.sandbox.partition(" ")[0] for _, batch in batches} == {f"({sandbox_level})"}


def test_conftest_and_pytest_ini_next_to_submission_are_ignored(tmp_path: Path) -> None:
    (tmp_path / "conftest.py").write_text("raise SystemExit('a conftest of theirs was loaded')")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --no-such-option")
    path = tmp_path / "05_a::b[c] -p.ipynb"
    path.write_text("nothing")
    (results,) = grade_batch([path], OPTIONS).results
    assert {result.name for result in results} == {"not-a-notebook"}
