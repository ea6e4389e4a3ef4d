"""Tests of `aurora_lab.cli.learning`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

checkpoint.py       lessons/test_new_lesson.py
open.py             test_open_lesson_choice.py test_jupyter.py cli/test_errors.py
points_server.py    test_points.py
single_exercise.py  test_single_exercise_kernel.py
watch.py            test_watch_whole_lesson.py cli/test_errors.py lessons/test_new_lesson.py
"""
