"""Configures a notebook's IPython when the lab is imported."""

from typing import Any

from aurora_lab.course.display.error_advice import INTERRUPTED, shorten_script_tracebacks
from aurora_lab.course.display.short_errors import shorten_tracebacks
from aurora_lab.course.kernel.bash_magic import accept_lab_option, stop_on_interrupt
from aurora_lab.course.kernel.quick_aws import QuickAws
from aurora_lab.course.views.plots import register_plot_formatter


def configure_ipython(shell: Any) -> None:
    """Shorten tracebacks, speed up `aws`, and make plots follow the page's theme."""
    shorten_tracebacks()
    shorten_script_tracebacks()
    accept_lab_option(shell)
    shorten_interrupts(shell)
    register_plot_formatter(shell)
    shell.events.register("pre_run_cell", QuickAws().pre_run_cell)


def shorten_interrupts(shell: Any) -> None:
    """Make an interrupt one line, and a KeyboardInterrupt in `%%bash` cells, too."""

    def show_interrupt(_shell: Any, _type: Any, error: Any, _traceback: Any, **_: Any) -> None:
        error._render_traceback_ = lambda: [INTERRUPTED]
        shell.showtraceback()

    shell.register_magic_function(stop_on_interrupt(shell.find_cell_magic("bash")), "cell", "bash")
    shell.set_custom_exc((KeyboardInterrupt,), show_interrupt)
