"""What lessons do to a cluster: a stage for each lesson that needs its own, on common ground."""
