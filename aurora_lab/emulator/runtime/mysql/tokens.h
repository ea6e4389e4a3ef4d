/*
 * AWSAuthenticationPlugin: the client sends a token as its password, in clear text, and the region says whether it is
 * good (`iam_authentication/mysql_token_server.py`). Without an answer, nobody gets in.
 */

#define LONGEST_TOKEN (16 * 1024)
#define JUDGE_SECONDS 20

#ifdef __linux__

/* A connection to the socket in the cluster's folder, or -1. The folder's path may be too long for an address. */
static int
reach_judge(void)
{
	const char *topology = getenv("AURORA_TOPOLOGY"), *last = topology != NULL ? strrchr(topology, '/') : NULL;
	char *path = last != NULL ? strndup(topology, last - topology) : NULL;
	int folder = path != NULL ? open(path, O_PATH | O_CLOEXEC) : -1, judge;
	struct sockaddr_un address = {AF_UNIX};
	struct timeval patience = {JUDGE_SECONDS, 0};

	free(path);
	if (folder < 0)
		return -1;
	snprintf(address.sun_path, sizeof(address.sun_path), "/proc/self/fd/%d/tokens.sock", folder);
	judge = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (judge >= 0 &&
		(setsockopt(judge, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) != 0 ||
		 setsockopt(judge, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) != 0 ||
		 connect(judge, (struct sockaddr *) &address, sizeof(address)) != 0))
	{
		close(judge);
		judge = -1;
	}
	close(folder);
	return judge;
}

static bool
says(int judge, const void *bytes, size_t length)
{
	return send(judge, bytes, length, MSG_NOSIGNAL) == (ssize_t) length;
}

/* The judge gets the user, a zero and the token. It answers "+", or with a line for the error log. */
static int
sign_in(struct client *client, struct login *login)
{
	unsigned char *token;
	char answer[1024];
	int length = client->read(client, &token), judge;
	ssize_t answered = 0;

	if (length < 0)
		return DENIED;
	length = strnlen((char *) token, length);
	login->used_password = length > 0;
	if (length > LONGEST_TOKEN || (judge = reach_judge()) < 0)
		return DENIED;
	if (says(judge, login->user, login->user_length) && says(judge, "", 1) && says(judge, token, length) &&
		shutdown(judge, SHUT_WR) == 0)
		answered = recv(judge, answer, sizeof(answer), MSG_WAITALL);
	close(judge);
	if (answered == 1 && *answer == '+')
		return SIGNED_IN;
	if (answered > 0)
		fprintf(stderr, "%.*s\n", (int) answered, answer);
	return DENIED;
}

#else

/* The region offers no IAM authentication on other systems. */
static int
sign_in(struct client *client, struct login *login)
{
	return DENIED;
}

#endif

/* Such a user has no password: `AS 'RDS'` is only stored. */

static int
no_hash(char *hash, unsigned int *length, const char *password, unsigned int password_length)
{
	*length = 0;
	return 0;
}

static int
any_hash(char *hash, unsigned int length)
{
	return 0;
}

static int
no_salt(const char *password, unsigned int length, unsigned char *salt, unsigned char *salt_length)
{
	*salt_length = 0;
	return 0;
}

static struct authentication by_token = {
	0x02FF, "mysql_clear_password", sign_in, no_hash, any_hash, no_salt, ONLY_ADMINISTRATORS_CHANGE, NULL
};
