"""Tests for mistakes in the GitHub workflows that would otherwise show only on GitHub."""

from typing import Any

import yaml

from support import ROOT

WORKFLOWS = {
    path.name: yaml.safe_load(path.read_text(encoding="utf-8"))
    for path in (ROOT / ".github" / "workflows").glob("*.yml")
}
JOBS = [job for workflow in WORKFLOWS.values() for job in workflow["jobs"].values() if "steps" in job]


def commands(job: dict[str, Any]) -> list[str]:
    return [line for step in job["steps"] for line in step.get("run", "").splitlines()]


def inputs(job: dict[str, Any], action: str) -> dict[str, Any]:
    (step,) = (step for step in job["steps"] if step.get("uses", "").startswith(f"{action}@"))
    return dict(step.get("with", {}))


def test_publish_job_disables_uv_cache() -> None:
    (job,) = (job for job in JOBS if any(line.startswith("uv publish") for line in commands(job)))
    assert inputs(job, "astral-sh/setup-uv")["enable-cache"] is False


def test_push_does_not_cancel_the_weekly_run() -> None:
    assert "github.event_name" in WORKFLOWS["tests.yml"]["concurrency"]["group"]


def test_jobs_that_run_the_suite_fetch_the_history() -> None:
    jobs = [
        job for job in JOBS if commands(job)[-1:] == ["uv run pytest --ci"] or ".ci/run" in str(commands(job))
    ]
    assert [inputs(job, "actions/checkout").get("fetch-depth") for job in jobs] == [0, 0]


def test_matrix_runs_every_shard_of_all_tests() -> None:
    job = WORKFLOWS["tests.yml"]["jobs"]["ci"]
    (shards,) = job["strategy"]["matrix"].values()
    assert shards == list(range(1, len(shards) + 1))
    assert commands(job) == [".ci/run --all --shard=${{ matrix.shard }}/${{ strategy.job-total }}"]


def test_release_is_published_only_after_the_tests() -> None:
    jobs = WORKFLOWS["release.yml"]["jobs"]
    assert jobs["tests"] == {"uses": "./.github/workflows/tests.yml"}
    assert "tests" in jobs["publish"]["needs"]
    assert "workflow_call" in WORKFLOWS["tests.yml"][True]  # YAML reads the key `on` as True
