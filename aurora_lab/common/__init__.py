"""What every layer uses: the home's files, timeouts, the environment of child processes, ports and disk space."""
