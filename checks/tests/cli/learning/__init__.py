"""Tests of `aurora_lab.cli.learning`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

checkpoint.py       lessons/test_new_lesson.py
open.py             test_open_lesson_choice.py test_jupyter.py cli/test_errors.py
points_server.py    test_points.py
single_exercise.py  test_single_exercise_kernel.py
watch.py            test_watch_whole_lesson.py cli/test_errors.py lessons/test_new_lesson.py
"""
