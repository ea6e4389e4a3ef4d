/* Lets a server reach the region's endpoints by name, for subscriptions, dblink and postgres_fdw.
 *
 * Clients use PGHOSTADDR for that. In a server, it would also redirect connections to other hosts. So this library is
 * loaded before libc (LD_PRELOAD), and resolves the names of endpoints to the router, which reads them from TLS.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdbool.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

/* Relative to the data directory, in which a server runs. See dataplane/layout.py. */
#define ROUTER_FILE "../../router"

typedef int (*getaddrinfo_function)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

static bool ends_with(const char *name, const char *suffix)
{
    return strlen(name) > strlen(suffix) && strcasecmp(name + strlen(name) - strlen(suffix), suffix) == 0;
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **result)
{
    getaddrinfo_function next = (getaddrinfo_function) dlsym(RTLD_NEXT, "getaddrinfo");
    char router[INET_ADDRSTRLEN] = {0};

    if (name != NULL && ends_with(name, ".rds.amazonaws.com")) {
        int file = open(ROUTER_FILE, O_RDONLY | O_CLOEXEC);

        if (file >= 0) {
            if (read(file, router, sizeof(router) - 1) > 0)
                name = router;
            close(file);
        }
    }
    return next(name, service, hints, result);
}
