"""Takes a region and a kernel to the start of a lesson or an exercise."""
