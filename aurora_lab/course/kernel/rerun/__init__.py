"""Makes a cell that is run again start from where it started the first time, as it does for a grader."""
