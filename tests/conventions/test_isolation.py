"""Tests that the suite stays on this machine, and out of the way of a second run."""

import os
import sys

import pytest
from playwright.sync_api import Error, sync_playwright

from support import TESTS_FOLDER
from support.commands import run_command
from support.course.browser import CHROMIUM_ARGUMENTS, require_chromium
from support.environment import environment_without
from support.live.ports import PORTS_PER_PROCESS, reserve_port


def test_metadata_service_is_disabled_also_without_the_other_aws_variables():
    for environment in (os.environ, environment_without("AWS_")):
        assert environment["AWS_EC2_METADATA_DISABLED"] == "true"


@pytest.mark.extended
def test_another_process_gets_other_ports():
    ours = {reserve_port() for _ in range(PORTS_PER_PROCESS)}
    program = "from support.live.ports import reserve_port; print(reserve_port())"
    result = run_command([sys.executable, "-c", program], cwd=TESTS_FOLDER, check=True)
    assert int(result.stdout) not in ours


@pytest.mark.slow
@pytest.mark.browser
def test_chromium_refuses_hosts_that_are_not_listed():
    """The address is a loopback one that isn't listed, so even a failure reaches no other machine."""
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=require_chromium(), args=CHROMIUM_ARGUMENTS)
        with pytest.raises(Error, match="ERR_NAME_NOT_RESOLVED"):
            browser.new_page().goto(f"http://[::1]:{reserve_port()}/")
        browser.close()
