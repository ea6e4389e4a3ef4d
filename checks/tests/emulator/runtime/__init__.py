"""Tests of `aurora_lab.emulator.runtime`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

base.py              test_tool_contract.py test_server_contract.py
conda_forge.py       test_package_cache.py course/test_terraform_download.py
container_engine.py  test_select_and_failures.py
container_server.py  test_select_and_failures.py test_server_contract.py
                     emulator/controlplane/clusters/test_auto_pause_and_capacity_live.py
containers.py        test_tool_contract.py test_select_and_failures.py test_server_contract.py
embedded.py          test_nss_wrapper.py test_processes.py test_tool_contract.py
image.py             test_select_and_failures.py
installer.py         test_package_cache.py cli/test_signals_cleanup.py
select.py            test_select_and_failures.py
tool_containers.py   test_tool_contract.py
zone_containers.py   test_tool_contract.py emulator/dataplane/test_storage_nodes.py
"""
