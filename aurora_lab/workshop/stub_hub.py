"""A stub of the hub's token check and list of users, with which `aurora-lab bench` runs the class service by itself."""

from tornado import httpserver, web


class _TokenHandler(web.RequestHandler):
    """Takes a token for its user's name."""

    def get(self) -> None:
        name = self.request.headers["Authorization"].removeprefix("token ")
        self.write({"name": name, "admin": name == "teacher", "scopes": [f"users:activity!user={name}"]})


class _UsersHandler(web.RequestHandler):
    def get(self) -> None:
        users = [{"name": name, "server": f"/user/{name}/"} for name in self.settings["learners"]]
        self.write({"items": users, "_pagination": {"next": None}})


def create_stub_hub(learners: list[str]) -> httpserver.HTTPServer:
    routes = [web.url("/user", _TokenHandler), web.url("/users", _UsersHandler)]
    return httpserver.HTTPServer(web.Application([*routes], learners=learners))
