"""nbgrader's configuration for a course of these lessons. Copy it into the folder that holds your `source/`.

`nbgrader autograde` runs every notebook in the same surroundings: one learner's clusters would count for the next. Here
each gets a region of its own, which is gone afterwards.
"""

import atexit
from contextlib import ExitStack

from nbgrader.preprocessors import Execute

from aurora_lab.course.verdicts import CHECK_CRASHED_PREFIX
from aurora_lab.emulator.runtime.environment import use_environment
from aurora_lab.grader.forked import sharing
from aurora_lab.grader.fresh_region import fresh_region

c = get_config()  # noqa: F821 - nbgrader's
at_the_end = ExitStack()
atexit.register(at_the_end.close)


class ExecuteInFreshRegion(Execute):
    """Runs a notebook with an empty region."""

    shared = None  # what regions start from; made for the first one

    def preprocess(self, *arguments, **named):
        """Lead the kernel there by its environment, which is this process's."""
        if self.shared is None:
            ExecuteInFreshRegion.shared = at_the_end.enter_context(sharing("auto"))
        with (
            fresh_region(scale=100, shared=self.shared) as region,  # lab seconds in a second: nobody watches
            use_environment({**region.environment(), "AURORA_LAB_CHECKS": "raise"}),
        ):
            notebook, resources = super().preprocess(*arguments, **named)
        for cell in notebook.cells:
            for output in cell.get("outputs", ()):
                if CHECK_CRASHED_PREFIX in output.get("evalue", ""):
                    # nbgrader then stores no score, and names the submission at its end.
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
