"""Codecs for the AWS protocols. They turn requests into parameters, and outputs or errors into responses.

Existing parsers aren't strict enough. moto's accepts invalid requests, or doesn't report which parameter is wrong.
`botocore.validate` checks no maximum, pattern or enumeration.
"""
