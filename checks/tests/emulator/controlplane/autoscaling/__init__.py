"""Tests of `aurora_lab.emulator.controlplane.autoscaling`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

activities.py  test_controller.py test_controller_live.py
alarms.py      test_controller.py test_controller_live.py
documents.py   test_provider.py test_controller_live.py
validation.py  test_provider.py
"""
