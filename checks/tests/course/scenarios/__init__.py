"""Tests of `aurora_lab.course.scenarios`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

drill.py               lessons/test_lesson_08_drill.py
drill_runner.py        test_trials_live.py
lesson_06.py           test_lesson_06_07_08_live.py lessons/test_lessons.py
lesson_07.py           test_lesson_06_07_08_live.py lessons/test_lessons.py
lesson_09.py           lessons/test_lessons.py
lesson_10.py           lessons/test_lesson_10.py lessons/test_lessons.py
lesson_11.py           test_lesson_11_conflicts_live.py lessons/test_lesson_11.py lessons/test_lessons.py
lesson_17.py           test_lesson_17_reads.py lessons/test_lesson_17.py lessons/test_lessons.py
lesson_18.py           lessons/test_lesson_18.py lessons/test_lessons.py
load_plot.py           test_helpers_live.py
old_names.py           ./test_moved.py
pizzeria_incidents.py  test_lesson_16_live.py
pizzeria_programs.py   test_lesson_16_live.py
pizzeria_workloads.py  test_lesson_16_live.py
random_cuts.py         test_trials_live.py
"""
