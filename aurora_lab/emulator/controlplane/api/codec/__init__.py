"""The AWS protocols: they turn requests into parameters, and outputs or errors into responses.

moto's parser would do for correct requests, but it accepts bad ones, or can't say which parameter is wrong.
`botocore.validate` checks no maximum, pattern or enumeration.
"""
