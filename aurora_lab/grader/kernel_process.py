"""Runs a submission's kernel and its AWS CLI server: `python -P -m … CONNECTION AWS_SOCKET`."""

import os
import sys
from pathlib import Path
from typing import Any

lazy import boto3  # type: ignore[import-untyped]
lazy import botocore.session
lazy from ipykernel import kernelapp
lazy from IPython.core.application import SYSTEM_CONFIG_DIRS

from aurora_lab.common.environment import ignore_system_folders
from aurora_lab.emulator.client import aws_server
lazy from aurora_lab.course import region_view

OUTPUT_STREAM_CLASS = "aurora_lab.grader.paced_output.BackpressureStream"
"""The class is named instead of imported, because the AWS CLI server also runs here and doesn't need ipykernel."""


def preload() -> None:
    """Load what the kernel and the AWS CLI server need for their first API call. The fork server calls this."""
    aws_server.load_cli()
    aws_server.warm_up_session(region_view.botocore_session())
    # Let `boto3.client` reuse the service models that are loaded by now. The session has no other settings yet.
    default_session = botocore.session.Session()
    default_session.register_component(
        "data_loader", region_view.botocore_session().get_component("data_loader")
    )
    boto3.setup_default_session(botocore_session=default_session)


def main(arguments: list[str]) -> None:
    """Run the kernel until it exits."""
    connection_file, aws_socket = arguments
    if sys.platform == "linux" and os.fork() == 0:
        os.setsid()
        aws_server.serve(aws_server.listen(Path(aws_socket)))
        os._exit(0)
    # Until now, -P kept the learner's files from shadowing our imports. Add the working directory to sys.path, so
    # that the learner's cells can import those files.
    site_package_indexes = [index for index, path in enumerate(sys.path) if path.endswith("-packages")]
    sys.path.insert(site_package_indexes[0] if site_package_indexes else 0, "")
    ignore_system_folders(SYSTEM_CONFIG_DIRS)
    application: Any = kernelapp.IPKernelApp.instance()
    application.initialize(
        argv=[
            "-f",
            connection_file,
            f"--IPKernelApp.outstream_class={OUTPUT_STREAM_CLASS}",
            "--HistoryManager.hist_file=:memory:",
        ]
    )
    # A learner who restarts the kernel with `exit()` runs the cells above again, so here the kernel just lives on.
    application.shell.unobserve_all("exit_now")
    application.start()


if __name__ == "__main__":
    main(sys.argv[1:])
