"""Tests of `aurora_lab.emulator.controlplane.lab_api`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

api.py        test_api_requests_live.py
faults.py     test_api_requests_live.py emulator/controlplane/clusters/test_failover_az_outage_live.py
              emulator/controlplane/clusters/test_volume_quorum_live.py
live_view.py  course/views/test_live_map_live.py
status.py     emulator/controlplane/engines/test_mysql_features.py
              emulator/controlplane/clusters/test_auto_pause_and_capacity_live.py
"""
