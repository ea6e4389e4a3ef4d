"""Tests of `aurora_lab.emulator.controlplane.security_groups`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

ec2.py  test_rules_live.py test_deletion_guards.py
"""
