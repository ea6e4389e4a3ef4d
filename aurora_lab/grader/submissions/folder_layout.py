"""Distinguishes a learner's folder from one that holds several learners, when the folders differ in depth.

Some examples of paths, and whom they are attributed to:

ann/00.ipynb                            ann
ann/old/00.ipynb                        ann, a second attempt
late/kim/00.ipynb, late/lee/00.ipynb    kim and lee
first/ann/00.ipynb, late/kim/00.ipynb   ann and kim
late/max.ipynb                          no learner's folder, so the file name decides, as in a flat folder
"""

import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence

Folders = tuple[str, ...]
_NUMBER = r"(?:[ _.-]*\d+|[ _.-]+\w)?"
CATEGORY_FOLDER_PATTERN = re.compile(
    r"(?:(?:late|on[ _-]?time|early|extensions?|extended|re-?(?:submissions?|submitted|grades?|takes?)|make[ _-]?ups?"
    r"|(?:un)?graded|to[ _-]?do|done|new|old|others?|misc|e-?mail(?:ed)?|by[ _-]e?-?mail|students?|learners?"
    r"|submissions|submitted|hand(?:ed)?[ _-]?ins?|downloads?|(?:mon|tues|wednes|thurs|fri|satur|sun)day"
    r"|morning|afternoon|evening|section|cohort|batch|class|weeks?|lessons?|homeworks?|hw|assignments?|sheet|labs?"
    r"|(?:zu[ _-]?)?sp(?:ä|ae)t|versp(?:ä|ae)tet|nachgereicht|nachz(?:ü|ue)gler|p(?:ü|ue)nktlich|abgaben|woche|blatt"
    rf"|montag|dienstag|mittwoch|donnerstag|freitag|(?:en[ _-])?retards?|tarde|atrasad[oa]s){_NUMBER}[ _-]*){{1,3}}"
    r"|\d{4}-\d\d-\d\d|\d\d_[a-z_]+",
    re.IGNORECASE,
)
"""Matches a folder that groups submissions by time, status, section or lesson."""
WORK_FOLDER_PATTERN = re.compile(
    r"(?:(?:v|version|try|attempt|versuch|rev|draft|first|second|third|last|latest|final|fixed|corrected|copy|backup"
    r"|bak|archive|original|alt|neu|work|src|code|notebooks?|solutions?|answers?|exercises?|project|files?|part|day"
    rf"|aurora|lab|main|master){_NUMBER}[ _-]*){{1,3}}|[\d\W]{{1,3}}",
    re.IGNORECASE,
)
"""Matches a folder in which one learner organizes their own work."""
BATCH_FOLDER_PATTERN = re.compile(
    r"(?:(?:round|wave|set|upload|export|regular|normal|rest|remaining|extra|more|initial|before|after|due|deadline"
    rf"|inbox|canvas|moodle|blackboard|runde|erste|zweite){_NUMBER}[ _-]*){{1,3}}",
    re.IGNORECASE,
)
"""Matches a folder that is named after one collection of submissions."""
ASSET_FOLDER_PATTERN = re.compile(
    r"(?:picture|image|img|figure|screenshot|asset|data|doc|script|test|check|log|output|grade|report)s?|sql|v?env"
    r"|.+_files",
    re.IGNORECASE,
)


def could_be_learner(folder: str) -> bool:
    return not (_is_generic(folder) or ASSET_FOLDER_PATTERN.fullmatch(folder))


def assign_learner_folders(
    paths: Mapping[int, Folders], could_be_one_learner: Callable[[Sequence[int]], bool]
) -> dict[int, str]:
    """Return the learner's folder for each file, or "" if it has none.

    `paths` has each file's folders, starting at the depth of most learners' folders. `could_be_one_learner` returns
    whether some files could be a single learner's only attempt, such as one file per lesson.
    """
    by_top_folder: defaultdict[str, dict[int, Folders]] = defaultdict(dict)
    parents: defaultdict[str, set[str]] = defaultdict(set)
    for number, path in paths.items():
        by_top_folder["".join(path[:1])][number] = path[1:]
        if len(path) > 1:
            parents[path[1]].add(path[0])
    folders: dict[int, str] = {}
    for top_folder, subpaths in by_top_folder.items():
        subfolders = {path[0] for path in subpaths.values() if path}
        # A name that appears in several learners' folders is not a person's name.
        learner_names = {name for name in subfolders if len(parents[name]) == 1 and not _is_generic(name)}
        holds_several_learners = (
            len(learner_names) > 1 and all(subpaths.values()) and not could_be_one_learner(list(subpaths))
        )
        # Nobody is called `first`, so the name below it is the learner's. A number may be an id, though.
        is_batch = (
            any(map(str.isalpha, top_folder))
            and bool(WORK_FOLDER_PATTERN.fullmatch(top_folder) or BATCH_FOLDER_PATTERN.fullmatch(top_folder))
            and not all(map(_is_generic, subfolders))
        )
        if CATEGORY_FOLDER_PATTERN.fullmatch(top_folder) or holds_several_learners or is_batch:
            nested = assign_learner_folders(subpaths, could_be_one_learner)
            folders |= {
                number: "" if WORK_FOLDER_PATTERN.fullmatch(name) else name for number, name in nested.items()
            }
        else:
            folders |= dict.fromkeys(subpaths, top_folder)
    return folders


def _is_generic(name: str) -> bool:
    return bool(CATEGORY_FOLDER_PATTERN.fullmatch(name) or WORK_FOLDER_PATTERN.fullmatch(name))
