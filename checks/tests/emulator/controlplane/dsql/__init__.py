"""Tests of `aurora_lab.emulator.controlplane.dsql`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

controller.py           test_recovery_live.py test_multi_region_live.py test_session_live.py
locking_reads.py        test_transaction_isolation_live.py test_statements.py test_session_live.py
multi_region_params.py  test_multi_region_live.py
provider.py             test_recovery_live.py test_restrictions_live.py test_multi_region_live.py
relay.py                test_session_live.py
transaction.py          test_transaction_isolation_live.py test_restrictions_live.py test_session_live.py
"""
