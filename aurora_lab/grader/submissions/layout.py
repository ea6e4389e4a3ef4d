"""Tells a learner's folder from one that holds several learners, where a class's folders differ in depth.

ann/00.ipynb                            ann
ann/old/00.ipynb                        ann, a second attempt
late/kim/00.ipynb, late/lee/00.ipynb    kim and lee
late/max.ipynb                          nobody: it goes by its file name, as in a flat folder
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence

Folders = tuple[str, ...]
_NUMBER = r"(?:[ _.-]*\d+|[ _.-]+\w)?"
CATEGORY = re.compile(
    r"(?:(?:late|on[ _-]?time|early|extensions?|extended|re-?(?:submissions?|submitted|grades?|takes?)|make[ _-]?ups?"
    r"|(?:un)?graded|to[ _-]?do|done|new|old|others?|misc|e-?mail(?:ed)?|by[ _-]e?-?mail|students?|learners?"
    r"|submissions|submitted|hand(?:ed)?[ _-]?ins?|downloads?|(?:mon|tues|wednes|thurs|fri|satur|sun)day"
    r"|morning|afternoon|evening|section|cohort|batch|class|weeks?|lessons?|homeworks?|hw|assignments?|sheet|labs?"
    r"|(?:zu[ _-]?)?sp(?:ä|ae)t|versp(?:ä|ae)tet|nachgereicht|nachz(?:ü|ue)gler|p(?:ü|ue)nktlich|abgaben|woche|blatt"
    rf"|montag|dienstag|mittwoch|donnerstag|freitag|(?:en[ _-])?retards?|tarde|atrasad[oa]s){_NUMBER}[ _-]*){{1,3}}"
    r"|\d{4}-\d\d-\d\d|\d\d_[a-z_]+",
    re.IGNORECASE,
)
"""A folder that sorts hand-ins by time, status, section or lesson."""
WORK = re.compile(
    r"(?:(?:v|version|try|attempt|versuch|rev|draft|first|second|third|last|latest|final|fixed|corrected|copy|backup"
    r"|bak|archive|original|alt|neu|work|src|code|notebooks?|solutions?|answers?|exercises?|project|files?|part|day"
    rf"|aurora|lab|main|master){_NUMBER}[ _-]*){{1,3}}|[\d\W]{{1,3}}",
    re.IGNORECASE,
)
"""A folder in which one learner sorts their own work."""


def owners(paths: Mapping[int, Folders], are_one_learners: Callable[[Sequence[int]], bool]) -> dict[int, str]:
    """The learner's folder of each file; empty if it has none.

    `paths` has each file's folders, from the level on that has most learners' folders. `are_one_learners` tells whether
    some files can be one learner's only attempt, such as one for each lesson.
    """
    by_top: defaultdict[str, dict[int, Folders]] = defaultdict(dict)
    parents: defaultdict[str, set[str]] = defaultdict(set)
    for number, path in paths.items():
        by_top["".join(path[:1])][number] = path[1:]
        if len(path) > 1:
            parents[path[1]].add(path[0])
    found: dict[int, str] = {}
    for top, below in by_top.items():
        inner = {path[0] for path in below.values() if path}
        # A name that turns up in several learners' folders is no person's.
        people = {name for name in inner if len(parents[name]) == 1 and not _is_generic(name)}
        is_shared = len(people) > 1 and all(below.values()) and not are_one_learners(list(below))
        if CATEGORY.fullmatch(top) or is_shared:
            deeper = owners(below, are_one_learners)
            found |= {number: "" if WORK.fullmatch(name) else name for number, name in deeper.items()}
        else:
            found |= dict.fromkeys(below, top)
    return found


def _is_generic(name: str) -> bool:
    return bool(CATEGORY.fullmatch(name) or WORK.fullmatch(name))
