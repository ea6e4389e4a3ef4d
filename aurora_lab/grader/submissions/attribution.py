"""Identifies who submitted a file, from the names that platforms give to files and folders, and from the roster.

    Canvas        smithann_LATE_4711_815_05_hands_on_psql.ipynb, also a zip with such a name
    anonymous     LATE_anon_a1B2c_815_05_hands_on_psql.ipynb, also from Canvas
    Moodle        Ann Smith_4711_assignsubmission_file/05_hands_on_psql.ipynb
    ILIAS         Abgaben/Smith_Ann_asmith_4711/05_hands_on_psql.ipynb
    Blackboard    Lesson 05_asmith_attempt_2026-12-01-18-00-00_05_hands_on_psql.ipynb
    Brightspace   4711-815 - Ann Smith - Dec 1, 2026 600 PM/05_hands_on_psql.ipynb
    Sakai         Smith, Ann(asmith)/Submission attachment(s)/05_hands_on_psql.ipynb
    Gradescope    submission_4711/05_hands_on_psql.ipynb, which submission_metadata.yml lists
    Classroom     lesson-05-asmith/05_hands_on_psql.ipynb
    a workshop    learners/ann/aurora-lab/05_hands_on_psql.ipynb
    others        ann/05_hands_on_psql.ipynb

If several parts of a path match, the outermost one counts, because the platform didn't choose the names below it.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime
from itertools import pairwise
from pathlib import Path, PurePosixPath

from aurora_lab.common.learner_folders import read_typed_name
from aurora_lab.grader.lesson_info import lessons_by_number
from aurora_lab.grader.submissions.discovery import (
    REGION_FOLDER,
    WORKSPACE_FOLDER,
    CollectedFiles,
    SubmittedFile,
)
from aurora_lab.grader.submissions.folder_layout import assign_learner_folders, could_be_learner
from aurora_lab.grader.submissions.github_classroom import identify_repository_owners, split_at_each
from aurora_lab.grader.submissions.gradescope import GradescopeSubmission
from aurora_lab.grader.submissions.roster import (
    BLACKBOARD,
    BRIGHTSPACE,
    CANVAS,
    EMPTY_ROSTER,
    GRADESCOPE,
    ILIAS,
    MOODLE,
    SAKAI,
    Roster,
    Submitter,
)
from aurora_lab.grader.submissions.timestamps import parse_timestamp

FEEDBACK_FILE = "feedback.html"
MOODLE_PATTERN = re.compile(r"(?P<name>.+?)_(?P<id>\d+)_assignsubmission_\w+")
CANVAS_PATTERN = re.compile(
    r"(?P<name>[^_]+)(?P<late>_late|_[^\W\d_a-z]+(?: [^\W\d_a-z]+)*)?_(?P<id>\d+)_(?P<file>\d{3,})_.+"
)
ANONYMOUS_PATTERN = re.compile(r"(?P<late>LATE_)?(?P<name>anon_[^\W_]{5})_(?P<file>\d+)_.+")
ANONYMOUS = "canvas-anonymous"
"""The platform of a download for anonymous grading, whose ids are in no roster."""
ILIAS_PATTERN = re.compile(r"(?P<last>.+)_(?P<first>[^\W\d_a-z][^_]*)_(?P<id>[^_]+|[a-z].*)_(?P<number>\d+)")
BLACKBOARD_PATTERN = re.compile(
    r"(?P<id>.[^_]*_.+?)_(?:(?P<english>attempt)|[^\d_]+)_(?P<time>\d{4}(?:-\d\d){5})(?:_.*|\.txt|(?(english)(?:\..*)?|(?!)))"
)
"""Blackboard translates `attempt`. The download itself also ends with a word and a time, but no file's name follows."""
BRIGHTSPACE_PATTERN = re.compile(
    r"(?P<folder>(?P<id>\d+)-(?P<assignment>\d+) - (?P<name>.+?) - (?P<time>.+?))(?P<file> - .+)?"
)
SAKAI_PATTERN = re.compile(r"(?P<name>[^,()]+, [^()]+?) ?\((?P<id>[^()\s]{3,})\)")
INDEX_FILE_PATTERN = re.compile(r"index\.html?|.+\.xlsx?", re.IGNORECASE)
"""Matches the list of submissions that Brightspace and ILIAS add to a download."""
CLASS_FOLDER_PATTERN = re.compile(
    r"\d\d_[a-z_]+|(?:submissions?|hand(?:ed)?[ _-]?ins?|class|course|group|homeworks?|assignments?|exercises?|lessons?"
    r"|notebooks?|weeks?|day|sheet|abgaben?|einreichungen?|klasse|kurs|gruppe|hausaufgaben?|aufgaben?|übung(?:en)?"
    r"|uebung(?:en)?|lektion(?:en)?|woche|tag|blatt|classe|rendus?|devoirs?|semaine|entregas?|tareas?|semana)"
    r"[ _-]*\w{0,3}",
    re.IGNORECASE,
)
"""Matches the name of a folder that holds several people's work."""


def identify_submitters(files: Sequence[SubmittedFile], roster: Roster = EMPTY_ROSTER) -> list[Submitter]:
    """Return who submitted each file. The name is empty if the path doesn't show it."""
    folders = _find_learner_folders(files)
    submitters = [
        known or _submitter_from_folder(folder)
        for known, folder in zip(_identify_by_name(files, roster), folders, strict=True)
    ]
    return _strip_group_prefixes(_strip_assignment_names(submitters, roster), roster)


def identify_other_files(
    collected: CollectedFiles, submitters: Sequence[Submitter], roster: Roster
) -> list[tuple[SubmittedFile, Submitter]]:
    """Return each skipped file with its owner, and then each companion. A platform's own index is omitted.

    `submitters` are those of the notebooks. They are identified first, so that a stray file can't change them.
    """
    notebooks = collected.files
    skipped = collected.skipped_files
    others = [*skipped, *collected.companions]
    if not others:
        return []
    by_folder = {
        folder: submitter
        for file, submitter in zip(notebooks, submitters, strict=True)
        for folder in Path(file.name).parents
        if submitter.name and _strip_zip_suffix(folder.name) == submitter.name
    }
    folders = dict(
        zip((file.name for file in skipped), _find_learner_folders([*skipped, *notebooks]), strict=False)
    )
    # A companion's folder is a learner's only if it is next to the folder of a learner who has a notebook.
    class_folders = {folder.parent for folder in by_folder}
    folders |= {
        file.name: _strip_zip_suffix(folder.name)
        for file in collected.companions
        for folder in Path(file.name).parents
        if folder.parent in class_folders and folder not in class_folders and could_be_learner(folder.name)
    }
    owners = [
        known
        or next((by_folder[folder] for folder in Path(file.name).parents if folder in by_folder), None)
        or _submitter_from_folder(folders.get(file.name, ""))
        for file, known in zip(others, _identify_by_name([*others, *notebooks], roster), strict=False)
    ]
    owners = _strip_group_prefixes(_strip_assignment_names([*owners, *submitters], roster), roster)
    is_download = any(submitter.platform for submitter in submitters)
    return [
        (file, owner)
        for file, owner in zip(others, owners, strict=False)
        if owner.platform or not (is_download and INDEX_FILE_PATTERN.fullmatch(file.path.name))
    ]


def identity(submitter: Submitter, roster: Roster) -> int | tuple[str, str]:
    """Return a value that is equal for the files of one person in one download."""
    row = roster.find_row(submitter)
    return (submitter.name, submitter.id) if row is None else row


def _identify_by_name(files: Sequence[SubmittedFile], roster: Roster) -> list[Submitter | None]:
    """Return each file's submitter if a platform or the roster names them."""
    repository_owners = identify_repository_owners(
        [(*file.root.parts[-2:], *_folder_names(file)) for file in files], roster
    )
    return [
        _identify_by_platform(file, roster)
        or repository_owner
        or _identify_by_workshop_home(file)
        or (_identify_by_roster(file, roster) if roster.rows else None)
        for file, repository_owner in zip(files, repository_owners, strict=True)
    ]


def _strip_assignment_names(submitters: Sequence[Submitter], roster: Roster) -> list[Submitter]:
    """Cut Blackboard's ASSIGNMENT_USER down to the user. Both may have underscores.

    Strip the prefix that makes the most names match the roster.
    """
    # A submitter without an id still has the assignment's prefix.
    texts = {item.name for item in submitters if item.platform == BLACKBOARD and not item.id}
    prefixes = Counter(
        prefix
        for text in texts
        for prefix, user in split_at_each(text, "_")
        if roster.find_row(Submitter(user, user)) is not None
    )
    users = {text: max(split_at_each(text, "_"), key=lambda split: prefixes[split[0]])[1] for text in texts}
    return [
        replace(item, name=users[item.name], id=users[item.name]) if item.name in users else item
        for item in submitters
    ]


def _strip_group_prefixes(submitters: list[Submitter], roster: Roster) -> list[Submitter]:
    """Remove the group name that Moodle may put before a learner's, as in `Group A-Ann Smith`."""
    names = {submitter.name for submitter in submitters if submitter.platform == MOODLE}
    # A lone Mary-Ann Smith who isn't in the roster must not be mistaken for Ann Smith of group Mary.
    is_doubtful = len(names) == 1 and not re.search(r"[\s\d]", min(names).partition("-")[0])
    if is_doubtful or not all("-" in name for name in names):
        return submitters
    return [
        _strip_group_prefix(submitter, roster) if submitter.name in names else submitter
        for submitter in submitters
    ]


def _strip_group_prefix(submitter: Submitter, roster: Roster) -> Submitter:
    """Try each hyphen as the end of the group name, and return the first remainder that is in the roster."""
    for name in (submitter.name, *(rest for _, rest in split_at_each(submitter.name, "-"))):
        if roster.matching_rows(Submitter(name)):
            return replace(submitter, name=name)
    return submitter


def moodle_feedback_path(name: str, number: str) -> str:
    """Return where Moodle expects a learner's feedback. Moodle reads the number after the first underscore."""
    return f"moodle/{name.replace('_', ' ')}_{number}_assignsubmission_file/{FEEDBACK_FILE}"


def read_canvas_upload(file: SubmittedFile) -> tuple[bool, int]:
    """Return whether Canvas marked the file as late, and its id for the file, which grows with each upload, or 0."""
    for part in (*_learner_upload(file), *_path_parts(file)):
        if match := _match_canvas_name(part):
            return bool(match["late"]), int(match["file"])
    return False, 0


def find_canvas_upload_suffix(file_name: str) -> str:
    """Return the suffix of the Canvas upload that a file is, or was in."""
    without_team = re.sub(r" \([^()]*\)$", "", file_name)
    *folders, name = without_team.replace("\\", "/").split("/")
    in_upload = any(map(_match_canvas_name, folders)) and not _match_canvas_name(name)
    return ".zip" if in_upload else PurePosixPath(name).suffix.lower()


def find_submission_time(file: SubmittedFile) -> datetime | None:
    """Return the time that Gradescope, Blackboard or Brightspace recorded. A name has this machine's local time."""
    if file.gradescope:
        return file.gradescope.created_at
    for part in (*file.root.parts[-2:], *_path_parts(file)):
        if match := BLACKBOARD_PATTERN.fullmatch(part) or BRIGHTSPACE_PATTERN.fullmatch(part):
            return parse_timestamp(match["time"])
    return None


def find_platform_assignment(file_name: str, user: str) -> str:
    """Return Blackboard's name or Brightspace's id of the assignment that a user's file was uploaded to, or ""."""
    for part in Path(file_name).parts:
        if match := BLACKBOARD_PATTERN.fullmatch(part):
            return match["id"].removesuffix(f"_{user}")
        if match := BRIGHTSPACE_PATTERN.fullmatch(part):
            return match["assignment"]
    return ""


def _match_canvas_name(name: str) -> re.Match[str] | None:
    return ANONYMOUS_PATTERN.fullmatch(name) or CANVAS_PATTERN.fullmatch(name)


def _learner_upload(file: SubmittedFile) -> list[str]:
    """Return the name of the argument that holds the file, if it may be one learner's upload."""
    # Blackboard's zip, gradebook_COURSE_ASSIGNMENT_TIME.zip, can look like one of Canvas's files.
    is_zip = file.root.suffix.lower() == ".zip" and not file.root.name.startswith("gradebook_")
    return [file.root.name] if is_zip or BRIGHTSPACE_PATTERN.fullmatch(file.root.name) else []


def _identify_by_platform(file: SubmittedFile, roster: Roster) -> Submitter | None:
    for part in (*file.root.parts, *_path_parts(file)):
        if match := MOODLE_PATTERN.match(part):
            feedback_path = moodle_feedback_path(match["name"], match["id"])
            return Submitter(match["name"], match["id"], feedback_path, platform=MOODLE)
        if file.gradescope and part == file.gradescope.folder:
            break
    for part in (*_learner_upload(file), *_path_parts(file)):
        if file.gradescope and file.gradescope.folder in (part, file.root.name):
            return _submitter_from_gradescope(file.gradescope, roster)
        if submitter := _parse_platform_name(part, is_file="." in part or part == _path_parts(file)[-1]):
            return submitter
    return None


def _parse_platform_name(name: str, *, is_file: bool) -> Submitter | None:
    if match := BLACKBOARD_PATTERN.fullmatch(name):
        return Submitter(match["id"], platform=BLACKBOARD)
    # Skip folders, which may be named like `course_12_2026_handed_in`. `_find_learner_folders` handles them.
    if is_file and (match := _match_canvas_name(name)):
        return _submitter_from_canvas_match(match)
    if match := BRIGHTSPACE_PATTERN.fullmatch(name):
        feedback_path = f"brightspace/{match['folder']}{' - ' if match['file'] else '/'}{FEEDBACK_FILE}"
        return Submitter(match["name"], match["id"], feedback_path, platform=BRIGHTSPACE)
    if match := SAKAI_PATTERN.fullmatch(name):
        return Submitter(match["name"], match["id"], platform=SAKAI)
    return None


def _submitter_from_gradescope(submission: GradescopeSubmission, roster: Roster) -> Submitter:
    members = []
    for member in submission.submitters:
        ids = [value for key in ("sid", "email") if (value := member.get(key))] or [""]
        known = (value for value in ids if roster.find_row(Submitter("", value)) is not None)
        members.append((member.get("name") or ids[-1], next(known, ids[0])))
    return Submitter(*members[0], partners=tuple(members[1:]), platform=GRADESCOPE)


def _identify_by_workshop_home(file: SubmittedFile) -> Submitter | None:
    folders = _folder_names(file)
    if WORKSPACE_FOLDER in folders[1:]:
        return _submitter_from_account(file.root.joinpath(*folders[: folders.index(WORKSPACE_FOLDER, 1)]))
    home = file.root if file.root.is_dir() else file.root.parent
    is_learner_home = home.name == WORKSPACE_FOLDER and (home.parent / REGION_FOLDER).is_dir()
    return _submitter_from_account(home.parent) if is_learner_home else None


def _submitter_from_account(learner_folder: Path) -> Submitter:
    """The account is the id, because a hub keeps apart names that are one person's elsewhere: José and Jose."""
    return Submitter(read_typed_name(learner_folder), learner_folder.name.lower())


def _identify_by_roster(file: SubmittedFile, roster: Roster) -> Submitter | None:
    """Return the first name in the path that is in the roster, trying folders before the file's name."""
    own_folder = [file.root.parent.name] if _is_explicit_file(file) else []
    candidates = map(
        _submitter_from_folder,
        (_strip_zip_suffix(file.root.name), *_folder_names(file), *_names_in_file_name(file), *own_folder),
    )
    return next((submitter for submitter in candidates if roster.find_row(submitter) is not None), None)


def _names_in_file_name(file: SubmittedFile) -> Iterator[str]:
    """Yield candidate learner names from a file name such as `05_hands_on_psql_ann_smith (1).ipynb`."""
    name = re.sub(r"^copy of | - copy\b", "", PurePosixPath(file.relative_path).name, flags=re.IGNORECASE)
    # A name may also contain dots, as in `ann.smith.ipynb`.
    for base_name in (re.split(r"(?i)\.(?:ipynb|py|json|txt|bin)\b", name)[0], name.partition(".")[0]):
        stem = base_name
        for lesson in _lesson_stems():
            stem = stem.replace(lesson, "")
        yield re.sub(r"[\W\d_]+", " ", stem).strip()
        yield stem.strip(" _-")


def _lesson_stems() -> list[str]:
    return [entry.path.stem for entry in lessons_by_number().values()]


def _find_learner_folders(files: Sequence[SubmittedFile]) -> list[str]:
    """Return the learner's folder in each file's path, or "" if there is none."""
    top_folders: dict[Path, set[tuple[str, ...]]] = defaultdict(set)
    for file in files:
        top_folders[file.root].add(_folder_names(file)[:1])
    groups: dict[Path | None, dict[int, tuple[str, ...]]] = defaultdict(dict)
    for number, file in enumerate(files):
        # Folders and files that were passed one by one, as with `class/*`, each belong to one learner.
        is_personal = _is_explicit_file(file) or (len(top_folders) > 1 and len(top_folders[file.root]) < 2)
        parents = file.root.parent.parts if is_personal else ()
        if is_personal and not _is_explicit_file(file):
            parents = (*parents, _strip_zip_suffix(file.root.name))
        groups[None if is_personal else file.root][number] = (*parents, *_folder_names(file))
    folders = [""] * len(files)
    for root, paths in groups.items():
        level = _learner_folder_depth(list(paths.values()), is_explicit=root is None)
        names = {number: "".join(path[level : level + 1]) for number, path in paths.items()}
        first_name = next(iter(names.values()))
        is_one_learner = bool(
            ILIAS_PATTERN.fullmatch(first_name) or (len(names) == 1 and CANVAS_PATTERN.fullmatch(first_name))
        )
        # With `class/*`, one learner's folder may be next to folders that hold several learners.
        has_siblings = len(groups) > 1 and not any(_is_explicit_file(files[number]) for number in names)
        if (root is not None or has_siblings) and not CLASS_FOLDER_PATTERN.fullmatch(first_name):
            # A folder with several notebooks of the same lesson belongs to a class.
            is_one_learner |= _are_distinct_lessons([files[number] for number in names])
        if len(set(names.values())) > 1 or is_one_learner:
            subpaths = {number: path[level:] for number, path in paths.items()}
            owner_folders = assign_learner_folders(
                subpaths, lambda numbers: _are_distinct_lessons([files[index] for index in numbers])
            )
            for number, name in owner_folders.items():
                folders[number] = name
    return folders


def _are_distinct_lessons(files: Sequence[SubmittedFile]) -> bool:
    """Return whether there is only one file, or each is named after a different lesson."""
    lessons = [lesson for file in files for lesson in _lesson_stems() if lesson in file.relative_path]
    return len(files) == 1 or len(set(lessons)) == len(files)


def _learner_folder_depth(paths: Sequence[tuple[str, ...]], *, is_explicit: bool) -> int:
    """Return the first depth at which folder names differ and aren't generic, such as `week 1`."""
    levels = [{path[depth] for path in paths} for depth in range(min(map(len, paths)))]
    for level, (names, child_names) in enumerate(zip(levels, [*levels[1:], set[str]()], strict=False)):
        are_people = all(ILIAS_PATTERN.fullmatch(name) or CANVAS_PATTERN.fullmatch(name) for name in names)
        if are_people and (len(names) > 1 or len(child_names) < 2):
            return level
    for level, (names, child_names) in enumerate(pairwise(levels)):
        is_common = len(names) == 1 and (is_explicit or len(child_names) > 1)
        if not is_common and not all(map(CLASS_FOLDER_PATTERN.fullmatch, names)):
            return level
    return max(len(levels) - 1, 0)


def _submitter_from_canvas_match(match: re.Match[str]) -> Submitter:
    if match.re is ANONYMOUS_PATTERN:
        feedback_path = f"canvas/{match['name']}_{match['file']}_{FEEDBACK_FILE}"
        return Submitter(match["name"], "", feedback_path, platform=ANONYMOUS)
    feedback_path = f"canvas/{match['name']}_{match['id']}_{match['file']}_{FEEDBACK_FILE}"
    return Submitter(match["name"], match["id"], feedback_path, platform=CANVAS)


def _submitter_from_folder(folder: str) -> Submitter:
    if match := _match_canvas_name(folder):
        return _submitter_from_canvas_match(match)
    if match := ILIAS_PATTERN.fullmatch(folder):
        name = f"{match['first']} {match['last'].replace('_', ' ')}"
        return Submitter(name, match["id"], f"ilias/multi_feedback/{folder}/{FEEDBACK_FILE}", platform=ILIAS)
    return Submitter(folder)


def _is_explicit_file(file: SubmittedFile) -> bool:
    """Return whether the file itself was passed as an argument, rather than its folder or zip."""
    return file.relative_path == file.root.name


def _path_parts(file: SubmittedFile) -> list[str]:
    return file.relative_path.replace("\\", "/").split("/")


def _folder_names(file: SubmittedFile) -> tuple[str, ...]:
    return tuple(map(_strip_zip_suffix, _path_parts(file)[:-1]))


def _strip_zip_suffix(name: str) -> str:
    return re.sub(r"\.zip$", "", name, flags=re.IGNORECASE)
