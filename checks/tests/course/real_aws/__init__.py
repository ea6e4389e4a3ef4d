"""Tests of `aurora_lab.course.real_aws`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

api.py             test_cell_magic.py test_session.py test_free_plan.py
errors.py          test_cell_magic.py test_session.py cli/region/test_aws.py
inventory.py       test_teardown.py test_real_aws_live.py
permissions.py     test_preflight.py
plan.py            test_cell_magic.py test_free_plan.py test_real_aws_live.py
resource_kinds.py  test_teardown.py test_real_aws_live.py
resources.py       test_teardown.py test_real_aws_live.py
"""
