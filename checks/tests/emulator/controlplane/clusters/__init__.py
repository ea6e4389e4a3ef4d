"""Tests of `aurora_lab.emulator.controlplane.clusters`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

auto_pause.py           test_auto_pause_and_capacity_live.py emulator/controlplane/test_branches_live.py
deletion.py             test_deletion_repeated.py test_actions.py test_backups_live.py
dns_records.py          test_failover_live.py test_endpoints_live.py test_actions_live.py
documents.py            test_actions.py test_actions_live.py emulator/controlplane/rds/test_provider_read_back.py
instance_deletion.py    test_deletion_repeated.py test_controller.py test_restores_live.py
instance_documents.py   test_instance_actions.py test_instance_actions_live.py
maintenance.py          test_maintenance_actions.py test_instance_actions.py
                        emulator/controlplane/controllers/test_scheduling.py
modification.py         test_actions.py test_instance_actions.py test_auto_pause_and_capacity_live.py
monitoring.py           test_actions.py test_instance_actions.py test_backups_live.py
request_rules.py        emulator/controlplane/api/test_request_rules.py test_instance_actions.py test_actions.py
snapshot_controller.py  test_restores_killed_live.py test_snapshots.py test_backups_live.py
steps.py                test_failover_replica_promotion.py test_failover_live.py test_instance_actions_live.py
stopping.py             test_actions_live.py test_controller.py emulator/controlplane/state/test_kms_keys_live.py
volume_maintenance.py   emulator/controlplane/controllers/test_controller_reconcile_loop.py
volume_steps.py         test_injections_live.py test_restores_killed_live.py test_controller.py
"""
