"""Support for tests of the AWS API: raw requests, generated inputs and fuzzing."""
