"""Entry point for `python -m aurora_lab.cli`, for when the script isn't on the PATH."""

from aurora_lab.cli.main import main

main()
