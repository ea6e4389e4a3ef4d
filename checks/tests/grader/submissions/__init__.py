"""Tests of `aurora_lab.grader.submissions`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

csv_tables.py         test_roster.py test_run.py test_grade_files.py
gradebook_columns.py  test_gradebook.py test_grade_files.py
learners.py           test_feedback.py test_teams.py test_grade_store.py
results.py            test_outliers.py test_gradebook.py test_run.py
scoring.py            test_teams.py test_grade_store.py test_adjustments.py
"""
