"""Uses moto for the AWS services that the course needs but does not teach."""
