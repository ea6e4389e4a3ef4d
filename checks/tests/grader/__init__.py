"""Tests of `aurora_lab.grader`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

aws_server.py           test_forked.py
forkserver.py           test_forked.py
grade.py                test_batch.py grader/sandbox/test_hostile_submissions.py lessons/test_new_lesson.py
items.py                test_items_partial_answers.py test_waiter.py test_batch_not_graded.py
missing_definitions.py  course/test_answers.py cli/learning/test_points.py
notebook.py             test_waiter.py test_items_partial_answers.py test_batch_not_graded.py
plugin.py               test_items_partial_answers.py test_batch_not_graded.py
                        grader/sandbox/test_hostile_submissions.py
"""
