"""Tests of `aurora_lab.emulator.controlplane.notifications`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

actions.py      test_subscriptions.py
messages.py     test_subscriptions.py
persistence.py  test_subscriptions.py emulator/controlplane/test_alarms.py
publisher.py    test_subscriptions.py
"""
