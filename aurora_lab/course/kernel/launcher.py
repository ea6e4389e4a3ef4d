"""Starts a kernel of the lab's Python, which ignores the machine's IPython settings and startup files."""

import sys

from jupyter_client.kernelspec import NATIVE_KERNEL_NAME, KernelSpec, KernelSpecManager
lazy from ipykernel.kernelapp import launch_new_instance
lazy from IPython.core.application import SYSTEM_CONFIG_DIRS

from aurora_lab.common.environment import ignore_system_folders

# Like `ipykernel_launcher`, it first takes the working folder off the path. With -P, IPython wouldn't put it back.
LAUNCH = f"import sys; del sys.path[0]; from {__name__} import main; main()"


class LabKernelSpecManager(KernelSpecManager):
    def get_kernel_spec(self, kernel_name: str) -> KernelSpec:
        spec = super().get_kernel_spec(kernel_name)
        if kernel_name == NATIVE_KERNEL_NAME:
            spec.argv = [sys.executable, "-c", LAUNCH, "-f", "{connection_file}"]
        return spec


def main() -> None:
    ignore_system_folders(SYSTEM_CONFIG_DIRS)
    launch_new_instance()
