"""Tests of `aurora_lab.course.views`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

bill_picture.py  cli/region/test_bill.py
map_changes.py   test_cluster_map.py
svg_map.py       test_cluster_map.py
terminal_map.py  test_live_map_live.py test_cluster_map.py
text_map.py      test_cluster_map.py emulator/controlplane/test_region_errors_live.py
"""
