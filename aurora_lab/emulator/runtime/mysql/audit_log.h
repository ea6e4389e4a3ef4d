/*
 * Advanced Auditing: the plugin `server_audit` appends a line for each event to the file audit.log.0 in the data directory:
 *
 *     timestamp,serverhost,username,host,connectionid,queryid,operation,database,object,retcode
 *
 * The lab's own sessions are left out. A full file becomes audit.log.1, and replaces the one before.
 */

#define AUDIT_FILE "audit.log.0"
#define OLDER_AUDIT_FILE "audit.log.1"
#define AUDIT_FILE_BYTES (50 << 20)
#define LONGEST_OBJECT (64 * 1024)

static bool audit_logging;
static char *audit_events, *included_users, *excluded_users;
static pthread_mutex_t audit_lock = PTHREAD_MUTEX_INITIALIZER; /* For the three lists, and the file. */

static unsigned long long last_query_id;
static __thread unsigned long long query_id; /* A connection has its own thread. */

static void
update_list(void *session, void *variable, char **list, const char *const *value)
{
	/* MySQL keeps the default, and values from the command line, which come without this call. */
	static char *copies[3];
	char **copy = &copies[list == &audit_events ? 0 : list == &included_users ? 1 : 2];

	pthread_mutex_lock(&audit_lock);
	free(*copy);
	*list = *copy = strdup(*value != NULL ? *value : "");
	pthread_mutex_unlock(&audit_lock);
}

/* Whether a comma-separated list has an item. Names of users are case-sensitive. */
static bool
is_listed(char *const *list, struct text item, bool any_case)
{
	bool listed = false;
	size_t length;

	pthread_mutex_lock(&audit_lock);
	for (const char *at = *list; at != NULL && *at != '\0'; at += length + (at[length] == ','))
		if ((length = strcspn(at, ",")) == item.length)
			listed |= (any_case ? strncasecmp : strncmp)(at, item.start, length) == 0;
	pthread_mutex_unlock(&audit_lock);
	return listed;
}

static struct text
text_of(const char *string)
{
	return (struct text) {string, strlen(string)};
}

static bool
logs(const char *event)
{
	return is_listed(&audit_events, text_of(event), true);
}

static bool
is_lab_user(struct text user)
{
	return among(user, "rdsadmin rdsrepladmin");
}

/* Whether a user's statements are logged: server_audit_incl_users wins over server_audit_excl_users. */
static bool
is_audited(struct text user)
{
	bool only_included;

	/* Replication has no user of its own. */
	if (user.length == 0 || is_lab_user(user) || equals(user, "skip-grants user"))
		return false;
	if (is_listed(&included_users, user, false))
		return true;
	pthread_mutex_lock(&audit_lock);
	only_included = included_users != NULL && *included_users != '\0';
	pthread_mutex_unlock(&audit_lock);
	return !only_included && !is_listed(&excluded_users, user, false);
}

/* Writes a text so that it stays one field of one line. */
static void
write_field(FILE *file, struct text text, bool quoted)
{
	fputs(quoted ? ",'" : ",", file);
	for (size_t at = 0; at < text.length && at < LONGEST_OBJECT; at++)
	{
		char c = text.start[at];

		if (c == '\n' || c == '\r' || c == '\0')
			fputs(c == '\n' ? "\\n" : c == '\r' ? "\\r" : "\\0", file);
		else
		{
			if (c == '\\' || c == (quoted ? '\'' : ','))
				fputc('\\', file);
			fputc(c, file);
		}
	}
	if (quoted)
		fputc('\'', file);
}

struct entry { struct text user, host; unsigned long session; const char *operation; struct text database, object; int status; };

static void
write_entry(struct entry entry)
{
	struct timeval now;
	FILE *file;

	pthread_mutex_lock(&audit_lock);
	gettimeofday(&now, NULL);
	if ((file = fopen(AUDIT_FILE, "ae")) != NULL)
	{
		fprintf(file, "%lld%06d,%s", (long long) now.tv_sec, (int) now.tv_usec, server_id);
		write_field(file, entry.user, false);
		write_field(file, entry.host, false);
		fprintf(file, ",%lu,%llu,%s", entry.session, query_id, entry.operation);
		write_field(file, entry.database, false);
		write_field(file, entry.object, strcmp(entry.operation, "QUERY") == 0);
		fprintf(file, ",%d\n", entry.status);
		if (ftell(file) > AUDIT_FILE_BYTES)
			rename(AUDIT_FILE, OLDER_AUDIT_FILE);
		fclose(file);
	}
	pthread_mutex_unlock(&audit_lock);
}

static void
audit_connection(const struct connection *event)
{
	const char *operation = event->moment == DISCONNECTED ? "DISCONNECT" : event->status ? "FAILED_CONNECT" : "CONNECT";

	query_id = 0;
	/* Whoever only looks whether the server answers has named no user. */
	if (event->user.length > 0 && !is_lab_user(event->user) && logs("CONNECT"))
		write_entry((struct entry) {event->user, event->ip, event->session, operation, event->database, {"", 0}, event->status});
}

/* The item of server_audit_events that selects a statement, besides QUERY. */
static const char *
category(struct text query)
{
	struct word verb = first(query), noun = next(verb);

	if (is(verb, "grant revoke") || (is(verb, "create alter drop rename") && is(noun, "user role")) ||
		(is(verb, "set") && is(noun, "password default")))
		return "QUERY_DCL";
	if (is(verb, "create alter drop rename truncate"))
		return "QUERY_DDL";
	return is(verb, "select insert update delete replace load call do handler with table values (") ? "QUERY_DML" : "QUERY";
}

static void
audit_statement(void *session, const struct failure *event)
{
	struct text user = name_of(session, "user");
	char database[LONGEST_NAME];

	if (among(event->message, "query execute") && event->query.length > 0 && is_audited(user) &&
		(logs("QUERY") || logs(category(event->query))))
	{
		default_database(session, database);
		write_entry((struct entry) {
			user, name_of(session, "ip"), event->session, "QUERY", text_of(database), event->query, event->number
		});
	}
	query_id = 0;
}

static void
audit_table(void *session, const struct table_use *use)
{
	struct text user = name_of(session, "user");

	if (logs("TABLE") && is_audited(user))
		write_entry((struct entry) {
			user, name_of(session, "ip"), use->session, use->kind == READ ? "READ" : "WRITE", use->database, use->table, 0
		});
}

static int
audit(void *session, int event_class, const void *event)
{
	if (!audit_logging)
		return 0;
	if (event_class == CONNECTION_CLASS)
	{
		audit_connection(event);
		return 0;
	}
	if (query_id == 0)
		query_id = __atomic_add_fetch(&last_query_id, 1, __ATOMIC_RELAXED);
	if (event_class == TABLE_CLASS)
		audit_table(session, event);
	else
		audit_statement(session, event);
	return 0;
}

static struct audit audited_events = {
	0x0401, NULL, audit,
	{[GENERAL_CLASS] = ANSWERED, [CONNECTION_CLASS] = CONNECTED | DISCONNECTED, [TABLE_CLASS] = READ | WRITTEN}
};
static struct global_switch logging_variable = {
	BOOLEAN | VALUE_OPTIONAL, "logging", "Writes the audit log", NULL, NULL, &audit_logging, false
};
static struct variable list_variables[] = {
	{STRING, "events", "What the audit log has", NULL, update_list, &audit_events, ""},
	{STRING, "incl_users", "The only users who are audited", NULL, update_list, &included_users, ""},
	{STRING, "excl_users", "Users who are not audited", NULL, update_list, &excluded_users, ""},
};
static void *audit_variables[] = {&logging_variable, &list_variables[0], &list_variables[1], &list_variables[2], NULL};
