"""Tests of `aurora_lab.emulator.controlplane.autoscaling`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

activities.py  test_controller.py test_controller_live.py
alarms.py      test_controller.py test_controller_live.py
documents.py   test_provider.py test_controller_live.py
validation.py  test_provider.py
"""
