"""`aurora-lab bench`: benchmarks the lab, and compares each result with a baseline on the same machine."""
