"""Tests of `aurora_lab.emulator.controlplane`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

daemon.py               test_daemon_imports.py test_daemon_restart_live.py test_home_lock_live.py
home.py                 test_home_files.py test_home_lock_live.py test_home_privacy_live.py
interfaces.py           emulator/controlplane/api/test_known_parameters.py test_api_coverage.py
region.py               test_region_dns_names.py test_region_concurrency.py test_region_errors_live.py
region_manager.py       emulator/controlplane/global_databases/test_replication_and_failover_live.py
snapshot_controller.py  emulator/controlplane/clusters/test_restores_killed_live.py
                        emulator/controlplane/clusters/test_snapshots.py
                        emulator/controlplane/state/test_retry_limit.py
snapshots.py            emulator/controlplane/clusters/test_snapshots.py
                        emulator/controlplane/rds_instances/test_snapshots_and_restores.py
"""
