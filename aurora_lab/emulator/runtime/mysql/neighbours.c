/*
 * Other users of the machine get no connection to a MySQL server: a master password may stand in a lesson.
 *
 * Every MySQL server of the lab has this library loaded before the C library (LD_PRELOAD), because a plugin isn't told
 * which connection a session has. PostgreSQL's servers do the same in rdsutils.c.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>
#include <unistd.h>

/* By which a test knows what the library was made from. */
const char aurora_lab_source[] = SOURCE;

/* Whether another user of this machine is at the other end of a connection over loopback. */
static bool
is_neighbour(int connection)
{
	struct sockaddr_in client, server;
	socklen_t client_length = sizeof(client), server_length = sizeof(server);
	struct { struct nlmsghdr head; struct inet_diag_req_v2 socket; } question = {0};
	struct { struct nlmsghdr head; struct inet_diag_msg socket; } answer = {0};
	int kernel;
	ssize_t size;

	if (getpeername(connection, (struct sockaddr *) &client, &client_length) != 0 ||
		getsockname(connection, (struct sockaddr *) &server, &server_length) != 0 ||
		client.sin_family != AF_INET || (ntohl(client.sin_addr.s_addr) >> 24) != IN_LOOPBACKNET)
		return false;
	question.head.nlmsg_len = sizeof(question);
	question.head.nlmsg_type = SOCK_DIAG_BY_FAMILY;
	question.head.nlmsg_flags = NLM_F_REQUEST;
	question.socket.sdiag_family = AF_INET;
	question.socket.sdiag_protocol = IPPROTO_TCP;
	question.socket.idiag_states = ~0U;
	question.socket.id.idiag_sport = client.sin_port;
	question.socket.id.idiag_dport = server.sin_port;
	question.socket.id.idiag_src[0] = client.sin_addr.s_addr;
	question.socket.id.idiag_dst[0] = server.sin_addr.s_addr;
	question.socket.id.idiag_cookie[0] = question.socket.id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;

	kernel = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
	if (kernel < 0)
		return false;
	size = send(kernel, &question, sizeof(question), 0);
	if (size > 0)
		size = recv(kernel, &answer, sizeof(answer), MSG_DONTWAIT);
	close(kernel);
	if (size < (ssize_t) sizeof(answer) || answer.head.nlmsg_type != SOCK_DIAG_BY_FAMILY)
		return false;
	/* Without an inode it was closed, and nobody knows any more whose it was. */
	return answer.socket.idiag_inode == 0 ||
		(answer.socket.idiag_uid != 0 && answer.socket.idiag_uid != geteuid());
}

int
accept4(int listener, struct sockaddr *address, socklen_t *length, int flags)
{
	static int (*real)(int, struct sockaddr *, socklen_t *, int);
	int connection;

	if (real == NULL)
		real = (int (*)(int, struct sockaddr *, socklen_t *, int)) dlsym(RTLD_NEXT, "accept4");
	connection = real(listener, address, length, flags);
	if (connection >= 0 && is_neighbour(connection))
	{
		close(connection);
		errno = ECONNABORTED;
		return -1;
	}
	return connection;
}

int
accept(int listener, struct sockaddr *address, socklen_t *length)
{
	return accept4(listener, address, length, 0);
}
