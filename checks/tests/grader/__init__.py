"""Tests of `aurora_lab.grader`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

aws_server.py           test_forked.py
forkserver.py           test_forked.py
grade.py                test_batch.py grader/sandbox/test_hostile_submissions.py lessons/test_new_lesson.py
items.py                test_items_partial_answers.py test_waiter.py test_batch_not_graded.py
missing_definitions.py  course/test_answers.py cli/learning/test_points.py
notebook.py             test_waiter.py test_items_partial_answers.py test_batch_not_graded.py
plugin.py               test_items_partial_answers.py test_batch_not_graded.py
                        grader/sandbox/test_hostile_submissions.py
"""
