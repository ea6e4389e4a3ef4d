"""AWS services that the course needs but does not teach, by moto."""
