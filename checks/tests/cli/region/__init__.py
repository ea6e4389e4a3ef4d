"""Tests of `aurora_lab.cli.region`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

bill_tables.py    test_bill.py course/views/test_cluster_bill_live.py
connect.py        test_status_tables_rds_instances.py cli/test_commands_live.py cli/test_main.py
status_tables.py  test_status_tables_rds_instances.py cli/test_main.py
                  emulator/controlplane/test_region_errors_live.py
"""
