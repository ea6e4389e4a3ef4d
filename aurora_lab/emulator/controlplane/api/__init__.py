"""The HTTP front end: AWS protocols, parsed, validated and serialized by the service models."""
