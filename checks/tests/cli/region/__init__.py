"""Tests of `aurora_lab.cli.region`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

bill_tables.py    test_bill.py course/views/test_cluster_bill_live.py
connect.py        test_status_tables_rds_instances.py cli/test_commands_live.py cli/test_main.py
status_tables.py  test_status_tables_rds_instances.py cli/test_main.py
                  emulator/controlplane/test_region_errors_live.py
"""
