"""Tests of `aurora_lab.emulator.controlplane.global_databases`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

failover_actions.py  test_actions.py test_replication_and_failover_live.py
lag_monitor.py       test_replication_and_failover_live.py
links.py             test_replication_and_failover_live.py
members.py           test_actions.py test_replication_and_failover_live.py
steps.py             test_replication_and_failover_live.py
"""
