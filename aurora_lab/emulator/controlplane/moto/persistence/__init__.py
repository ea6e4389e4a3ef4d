"""Keeps KMS, EC2, IAM, S3 and CloudWatch Logs resources in the state file, because moto keeps them only in memory.

Each resource is one JSON record whose fields we name, mostly as AWS's API does. Only this package knows which of
moto's attributes a field corresponds to, so an update of moto may change the code here, but never the records.
"""
