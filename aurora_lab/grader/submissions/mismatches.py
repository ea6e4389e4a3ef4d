"""Warns the teacher about files that contain an unexpected lesson, or that were merged as one learner's attempts."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator

from aurora_lab.grader.submissions.learners import Learner, LearnerIndex


def wrong_lesson_warnings(learners: LearnerIndex) -> Iterator[str]:
    """Yield a warning for each file that contains a different lesson than its name or `--lesson` says."""
    for item in learners.submissions:
        if item.mismatch_warning:
            name = learners.learner_for(item).name
            yield f"{name} may have handed in the wrong file, {item.name}. {item.mismatch_warning}"


def merged_attempt_warnings(learners: LearnerIndex, current_files: Collection[str]) -> Iterator[str]:
    """Yield a warning for each learner with several files for one lesson, if one is in `current_files`."""
    files: defaultdict[tuple[Learner, str], dict[str, str]] = defaultdict(dict)
    for item in learners.submissions:
        if item.lesson:
            files[learners.learner_for(item), item.lesson][item.name] = item.content
    for (learner, lesson), contents in files.items():
        current_hashes = {content for name, content in contents.items() if name in current_files}
        # An earlier download of the same file is not a second attempt.
        names = sorted(
            name
            for name, content in contents.items()
            if name in current_files or content not in current_hashes
        )
        if current_hashes and len(names) > 1:
            yield (
                f"{len(names)} files of lesson {lesson} count as attempts of one learner, {learner.name}: "
                f"{', '.join(names)}. If they are several people's, give each a folder beside the other learners'."
            )
