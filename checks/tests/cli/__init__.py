"""Tests of `aurora_lab.cli`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

context.py  cli/region/test_logs.py test_errors.py test_main.py
drill.py    platforms/test_small_install.py testing/drill/test_client_programs.py testing/drill/test_run.py
"""
