"""The pages of the console. Each module has one Flask blueprint."""
