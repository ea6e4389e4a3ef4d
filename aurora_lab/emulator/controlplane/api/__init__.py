"""The HTTP front end. It parses, validates and serializes AWS requests according to botocore's service models."""
