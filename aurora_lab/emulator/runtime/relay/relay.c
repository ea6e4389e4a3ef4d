/* The common case of the router's forwarder (endpoints/forwarder.py): a socket is readable, and its peer takes all bytes.
 *
 * Everything else goes back to Python, which owns the sockets and all state.
 */

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#define MAX_EVENTS 64

/* The same layout as Result in __init__.py. */
struct result {
    int ready;                  /* how many of `events` are filled */
    int events[MAX_EVENTS][2];  /* descriptor and epoll's bits */
    int source;                 /* a socket whose bytes weren't all sent, or 0 */
    int received, sent, error;
};

/* Forwards until something else happens. sinks[fd] is the peer of the socket fd, or 0.
 *
 * epoll is level-triggered, so it reports again what an early return leaves out.
 */
void relay(int epoll, const int *sinks, int size, char *buffer, int capacity, struct result *result)
{
    struct epoll_event events[MAX_EVENTS];

    result->ready = result->source = 0;
    while (!result->ready) {
        int count = epoll_wait(epoll, events, MAX_EVENTS, -1);

        if (count < 0)
            return; /* a signal, whose handler is Python's */
        for (int i = 0; i < count; i++) {
            int fd = events[i].data.fd;

            if (events[i].events != EPOLLIN || fd >= size || !sinks[fd]) {
                result->events[result->ready][0] = fd;
                result->events[result->ready++][1] = events[i].events;
                continue;
            }
            int received = recv(fd, buffer, capacity, 0);
            int sent = received > 0 ? send(sinks[fd], buffer, received, MSG_NOSIGNAL) : 0;

            if (received <= 0 || sent != received) {
                result->source = fd;
                result->error = received < 0 || sent < 0 ? errno : 0;
                result->received = received > 0 ? received : 0;
                result->sent = sent > 0 ? sent : 0;
                return;
            }
        }
    }
}
