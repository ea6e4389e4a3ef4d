"""The client side of the emulator: finds, starts and stops a region, and points other programs at it."""
