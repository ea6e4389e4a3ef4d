"""Support for the lessons' optional cells, which run on a real AWS account."""
