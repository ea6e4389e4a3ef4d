"""The kernel of a submission, and beside it the AWS CLI, loaded once: `python -P -m … CONNECTION AWS_SOCKET`."""

from __future__ import annotations

import os
import sys

from aurora_lab.grader import aws_server

PACED = "aurora_lab.grader.paced_output.PacedStream"
"""By name: the AWS CLI's server has no use for ipykernel."""


def load_more() -> None:
    """Load what each kernel and its companion would load for their first call to the region."""
    import boto3  # type: ignore[import-untyped] # noqa: PLC0415 - a kernel that is not forked imports them when it asks
    import botocore.session  # noqa: PLC0415

    from aurora_lab.course import region_view  # noqa: PLC0415

    aws_server.load()
    aws_server.make(region_view.botocore_session())
    # So `boto3.client` finds what botocore has read by now. This session has no other settings yet.
    learners = botocore.session.Session()
    learners.register_component("data_loader", region_view.botocore_session().get_component("data_loader"))
    boto3.setup_default_session(botocore_session=learners)


def main(arguments: list[str]) -> None:
    """Run the kernel; does not return before it ends."""
    connection, aws_socket = arguments
    if os.fork() == 0:
        aws_server.main(aws_socket)
        os._exit(0)
    # Python's -P keeps a learner's files out of what is imported so far; their own cells may import them.
    packages = [place for place, path in enumerate(sys.path) if path.endswith("-packages")]
    sys.path.insert(packages[0] if packages else 0, "")
    from ipykernel import kernelapp  # noqa: PLC0415 - the companion has no use for it

    kernelapp.launch_new_instance(
        argv=[
            "-f",
            connection,
            f"--IPKernelApp.outstream_class={PACED}",
            "--HistoryManager.hist_file=:memory:",
        ]
    )


if __name__ == "__main__":
    main(sys.argv[1:])
