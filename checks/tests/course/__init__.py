"""Tests of `aurora_lab.course`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

cell_matching.py  test_answers.py grader/test_shift.py grader/submissions/test_discovery.py
checkpoint.py     test_standalone_exercise.py emulator/controlplane/dsql/test_multi_region_live.py
                  test_checkpoint_live.py lessons/test_new_lesson.py
file_watcher.py   test_watch_loop.py cli/learning/test_watch_whole_lesson.py
home_page.py      test_learning_paths.py test_review.py cli/learning/test_shift.py
                  lessons/test_first_steps_in_browser.py
notebooks.py      cli/authoring/test_build.py grader/submissions/test_outliers.py grader/submissions/test_discovery.py
places.py         test_progress.py lessons/test_new_lesson.py
region_view.py    lessons/test_slips.py emulator/controlplane/security_groups/test_rules_live.py
                  emulator/controlplane/dsql/test_session_live.py
verdicts.py       test_exercises.py lessons/test_lesson_01.py lessons/test_lesson_05.py
"""
