"""Tests of `aurora_lab.course.real_aws`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

api.py             test_cell_magic.py test_session.py test_free_plan.py
errors.py          test_cell_magic.py test_session.py cli/region/test_aws.py
inventory.py       test_teardown.py test_real_aws_live.py
permissions.py     test_preflight.py
plan.py            test_cell_magic.py test_free_plan.py test_real_aws_live.py
resource_kinds.py  test_teardown.py test_real_aws_live.py
resources.py       test_teardown.py test_real_aws_live.py
"""
