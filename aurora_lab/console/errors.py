"""Errors whose message is shown to the user."""


class ConsoleError(Exception):
    status = 422
    """The HTTP status of the page that shows it."""


class NotFoundError(ConsoleError):
    status = 404


class RegionUnavailableError(ConsoleError):
    status = 503


class ApiError(ConsoleError):
    """An AWS call failed. `code` and `message` are the API's own."""

    def __init__(self, operation: str, code: str, message: str) -> None:
        super().__init__(f"{operation} failed with {code}: {message}")
        self.operation = operation
        self.code = code
        self.message = message
        if "NotFound" in code:
            self.status = NotFoundError.status
