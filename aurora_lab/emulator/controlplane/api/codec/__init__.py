"""Codecs for the AWS protocols. They turn requests into parameters, and outputs or errors into responses.

moto's parser handles valid requests, but it accepts invalid ones, or can't say which parameter is wrong.
`botocore.validate` checks no maximum, pattern or enumeration.
"""
