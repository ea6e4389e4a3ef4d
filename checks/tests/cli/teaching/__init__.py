"""Tests of `aurora_lab.cli.teaching`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

build.py      cli/test_first_run_messages.py course/test_own_words.py
classroom.py  course/test_classroom.py
grade.py      grader/test_github_workflow.py grader/submissions/test_autograder.py grader/test_batch.py
"""
