"""Tests of `aurora_lab.emulator.client`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

aws_cli.py      cli/region/test_env_network_isolation.py
client.py       test_client_unhealthy_region.py emulator/controlplane/test_region_errors_live.py
                emulator/controlplane/test_daemon_restart_live.py
environment.py  emulator/runtime/test_environment.py test_launchers_aws_cli_v2_live.py
                cli/region/test_env_variables.py
launchers.py    test_launchers_aws_cli_v2_live.py cli/region/test_env_aws_launcher.py
                cli/region/test_env_network_isolation.py
"""
