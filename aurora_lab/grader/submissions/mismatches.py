"""Warns the teacher about files that contain an unexpected lesson, or that were merged as one learner's attempts."""

from collections import defaultdict
from collections.abc import Collection, Iterator

from aurora_lab.grader.submissions.learners import Learner, LearnerIndex


def wrong_lesson_warnings(learners: LearnerIndex) -> Iterator[str]:
    """Yield a warning for each file that contains a different lesson than its name says."""
    for submission in learners.submissions:
        if submission.mismatch_warning and submission.results:
            name = learners.learner_for(submission).name
            yield f"{name} may have handed in the wrong file, {submission.name}. {submission.mismatch_warning}"


def merged_attempt_warnings(learners: LearnerIndex, current_files: Collection[str]) -> Iterator[str]:
    """Yield a warning for each learner with several files for one lesson, if one is in `current_files`.

    This isn't needed where a platform has named the learner.
    """
    files: defaultdict[tuple[Learner, str], dict[str, str]] = defaultdict(dict)
    for submission in learners.submissions:
        if submission.lesson and not submission.platform:
            files[learners.learner_for(submission), submission.lesson][submission.name] = submission.content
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
                f"{', '.join(names)}. If they belong to different learners, give each learner a folder next to "
                "the others."
            )
