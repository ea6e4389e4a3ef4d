"""Tests of `aurora_lab.grader.submissions`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

csv_tables.py         test_roster.py test_run.py test_grade_files.py
gradebook_columns.py  test_gradebook.py test_grade_files.py
learners.py           test_feedback.py test_teams.py test_grade_store.py
results.py            test_outliers.py test_gradebook.py test_run.py
scoring.py            test_teams.py test_grade_store.py test_adjustments.py
"""
