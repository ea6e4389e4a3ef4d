"""Tests of `aurora_lab.emulator.dataplane`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

cluster_servers.py      test_postgresql_plane.py test_parameters.py emulator/dataplane/mysql/test_plane.py
connections.py          test_health_check.py test_template_roles.py test_postgresql_plane.py
logical_replication.py  emulator/controlplane/blue_green/test_switchover_live.py
node_records.py         test_storage_nodes.py test_storage_nodes_interrupted_faults.py
plane.py                test_plane_contract.py test_volume.py test_postgresql_plane.py
rds_plane.py            test_rds_backup.py test_power_cut.py test_volume_older_release.py
servers.py              test_readers.py test_postgresql_plane.py test_volume_older_release.py
system_objects.py       test_system_objects_collations.py test_system_objects_aurora_functions.py
                        test_volume_older_release.py
types.py                test_plane_contract.py
upgrade_checks.py       emulator/runtime/test_postgis_on_demand.py
                        emulator/controlplane/clusters/test_upgrades_lz4_icu_live.py
                        emulator/controlplane/clusters/test_upgrades_live.py
upgrading.py            test_upgrading_failures.py test_storage_nodes_lost_wal.py
                        emulator/controlplane/clusters/test_upgrades_lz4_icu_live.py
volume_monitor.py       test_storage_nodes.py test_storage_nodes_interrupted_faults.py test_wal_archiver.py
wal_replay.py           test_replica_promotion_rebuild.py test_rds_backup.py test_wal_archiver.py
"""
