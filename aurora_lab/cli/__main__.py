"""The entry point of the `aurora-lab` script, and of `python -m aurora_lab.cli` for when that isn't on the PATH."""

import signal

lazy from aurora_lab.cli.main import main


def run() -> None:
    # Importing the command takes a while. Until it has its own handler, Ctrl-C exits without a traceback.
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
    main()


if __name__ == "__main__":
    run()
