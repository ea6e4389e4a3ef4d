"""Tests of `aurora_lab.cli`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

context.py  cli/region/test_logs.py test_errors.py test_main.py
drill.py    platforms/test_small_install.py testing/drill/test_client_programs.py testing/drill/test_run.py
"""
