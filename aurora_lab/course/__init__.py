"""The course: lessons, exercises and their checks, and the notebook API (`from aurora_lab import lab`)."""
