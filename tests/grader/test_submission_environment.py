"""Tests that a sandboxed kernel reaches its region, although regions reject other users."""

from __future__ import annotations

from contextlib import closing

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.grader.forked import SharedResources
from aurora_lab.grader.fresh_region import GRADING_SCALE, fresh_region
from aurora_lab.grader.sandbox.process import ProcessSandbox
from aurora_lab.grader.sandbox.users import lease_unused_uid
from aurora_lab.grader.submission_environment import SubmissionEnvironment
from support.other_user import skip_unless_world_accessible

DESCRIBE_CLUSTERS = "import boto3; assert boto3.client('rds').describe_db_clusters()['DBClusters'] == []"


@pytest.mark.root
@pytest.mark.extended
def test_kernel_of_other_user_without_namespaces_can_call_region_api(
    shared_fork_server: SharedResources,
) -> None:
    skip_unless_world_accessible()
    lesson = load_lesson(find_places().checks_path("00"))
    with (
        fresh_region(GRADING_SCALE, "embedded", shared_fork_server) as region,
        closing(ProcessSandbox(lease_unused_uid(), namespaces=False, shared=shared_fork_server)) as sandbox,
        closing(SubmissionEnvironment(region, sandbox, lesson)) as environment,
        closing(environment.start_kernel()) as kernel,
    ):
        kernel.await_reply(kernel.execute_cell_input(DESCRIBE_CLUSTERS), timeout=60)
        assert kernel.last_error() == ""
