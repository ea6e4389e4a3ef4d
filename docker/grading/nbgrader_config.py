"""nbgrader's configuration for a course of these lessons. Copy it into the folder that holds your `source/`.

`nbgrader autograde` runs all notebooks in the same environment, so one learner's clusters would count for the next.
This configuration gives each notebook a temporary region.
"""

import atexit
from contextlib import ExitStack

from nbgrader.preprocessors import Execute

from aurora_lab.common.environment import use_environment
from aurora_lab.course.checking.verdicts import CHECK_CRASHED_PREFIX
from aurora_lab.grader.forked import sharing
from aurora_lab.grader.fresh_region import fresh_region

c = get_config()  # noqa: F821 - defined by nbgrader
cleanup = ExitStack()
atexit.register(cleanup.close)


class ExecuteInFreshRegion(Execute):
    """Runs a notebook with an empty region."""

    shared = None  # the templates that all regions start from, built on first use

    def preprocess(self, *args, **kwargs):
        """Point the kernel at a fresh region through this process's environment, which the kernel inherits."""
        if self.shared is None:
            ExecuteInFreshRegion.shared = cleanup.enter_context(sharing("auto"))
        with (
            fresh_region(scale=100, shared=self.shared) as region,  # a fast lab clock, since nobody watches
            use_environment({**region.environment(), "AURORA_LAB_CHECKS": "raise"}),
        ):
            notebook, resources = super().preprocess(*args, **kwargs)
        for cell in notebook.cells:
            for output in cell.get("outputs", ()):
                if CHECK_CRASHED_PREFIX in output.get("evalue", ""):
                    # nbgrader then stores no score, and lists the submission when it finishes.
                    raise RuntimeError(f"Not graded, since a check has crashed:{output.evalue}")
        return notebook, resources


c.Autograde.autograde_preprocessors = [
    ExecuteInFreshRegion,
    "nbgrader.preprocessors.IgnorePattern",
    "nbconvert.preprocessors.ClearMetadataPreprocessor",
    "nbgrader.preprocessors.LimitOutput",
    "nbgrader.preprocessors.SaveAutoGrades",
    "nbgrader.preprocessors.AssignLatePenalties",
    "nbgrader.preprocessors.CheckCellMetadata",
]
c.ExecutePreprocessor.timeout = 300  # seconds for a cell
