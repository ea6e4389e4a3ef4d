"""Tests of `aurora_lab.cli.bench`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

aws_driver.py  none: it only measures, and runs with `aurora-lab bench`
backups.py     none: it only measures, and runs with `aurora-lab bench`
baselines.py   none: it only measures, and runs with `aurora-lab bench`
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
