"""Tests of `aurora_lab.emulator.controlplane.notifications`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

actions.py      test_subscriptions.py
messages.py     test_subscriptions.py
persistence.py  test_subscriptions.py emulator/controlplane/test_alarms.py
publisher.py    test_subscriptions.py
"""
