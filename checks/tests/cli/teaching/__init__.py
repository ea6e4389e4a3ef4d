"""Tests of `aurora_lab.cli.teaching`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

build.py      cli/test_first_run_messages.py course/test_own_words.py
classroom.py  course/test_classroom.py
grade.py      grader/test_github_workflow.py grader/submissions/test_autograder.py grader/test_batch.py
"""
