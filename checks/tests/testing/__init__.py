"""Tests of `aurora_lab.testing`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

cluster.py           testing/drill/test_binlog.py testing/fixtures/test_aurora.py
                     platforms/test_region_image_entrypoint.py
connection_env.py    testing/fixtures/test_aurora.py
cut_relay.py         course/scenarios/test_trials_live.py
temporary_region.py  testing/fixtures/test_pytest_runs.py cli/test_signals_cleanup.py
write_probe.py       testing/fixtures/test_aurora.py
"""
