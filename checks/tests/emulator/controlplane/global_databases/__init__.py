"""Tests of `aurora_lab.emulator.controlplane.global_databases`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

failover_actions.py  test_actions.py test_replication_and_failover_live.py
lag_monitor.py       test_replication_and_failover_live.py
links.py             test_replication_and_failover_live.py
members.py           test_actions.py test_replication_and_failover_live.py
steps.py             test_replication_and_failover_live.py
"""
