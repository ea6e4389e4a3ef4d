"""The paths of our own course."""

from aurora_lab.course.places import find_builtin_course

LEARNING_PATHS = find_builtin_course().course.paths
FIRST_PATH = LEARNING_PATHS["half-day"]
