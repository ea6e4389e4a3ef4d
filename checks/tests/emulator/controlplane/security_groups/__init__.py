"""Tests of `aurora_lab.emulator.controlplane.security_groups`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

ec2.py  test_rules_live.py test_deletion_guards.py
"""
