"""Tests of `aurora_lab.cli.bench`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

aws_driver.py  none: it only measures, and runs with `aurora-lab bench`
backups.py     none: it only measures, and runs with `aurora-lab bench`
baselines.py   none: it only measures, and runs with `aurora-lab bench`
console.py     none: it only measures, and runs with `aurora-lab bench`
failover.py    none: it only measures, and runs with `aurora-lab bench`
grade.py       none: it only measures, and runs with `aurora-lab bench`
pgbench.py     none: it only measures, and runs with `aurora-lab bench`
proxies.py     none: it only measures, and runs with `aurora-lab bench`
region.py      none: it only measures, and runs with `aurora-lab bench`
report.py      test_command.py
scaling.py     none: it only measures, and runs with `aurora-lab bench`
upgrades.py    none: it only measures, and runs with `aurora-lab bench`
volume.py      none: it only measures, and runs with `aurora-lab bench`
"""
