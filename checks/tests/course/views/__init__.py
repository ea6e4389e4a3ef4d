"""Tests of `aurora_lab.course.views`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

bill_picture.py  cli/region/test_bill.py
map_changes.py   test_cluster_map.py
svg_map.py       test_cluster_map.py
terminal_map.py  test_live_map_live.py test_cluster_map.py
text_map.py      test_cluster_map.py emulator/controlplane/test_region_errors_live.py
"""
