"""Drives the console in Chromium, and runs the code that it shows in fresh regions."""
