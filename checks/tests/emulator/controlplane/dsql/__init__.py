"""Tests of `aurora_lab.emulator.controlplane.dsql`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

controller.py           test_recovery_live.py test_multi_region_live.py test_session_live.py
multi_region_params.py  test_multi_region_live.py
provider.py             test_recovery_live.py test_restrictions_live.py test_multi_region_live.py
relay.py                test_session_live.py
transaction.py          test_transaction_isolation_live.py test_restrictions_live.py test_session_live.py
"""
