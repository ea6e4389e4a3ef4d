"""Tests of `aurora_lab.emulator.controlplane.state`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

common.py            emulator/controlplane/rds/test_provider_filters.py
component.py         emulator/controlplane/test_components.py
frontend.py          test_frontend_connection_log.py test_frontend_address.py
global_databases.py  emulator/controlplane/global_databases/test_actions.py
                     emulator/controlplane/global_databases/test_replication_and_failover_live.py
metrics.py           emulator/controlplane/controllers/test_metrics_collector_live.py
                     emulator/controlplane/controllers/test_capacity_log.py emulator/controlplane/test_alarms.py
region_state.py      emulator/controlplane/test_region_dns_names.py emulator/controlplane/test_region_concurrency.py
validation.py        emulator/controlplane/clusters/test_actions.py
                     emulator/controlplane/clusters/test_instance_actions.py
"""
