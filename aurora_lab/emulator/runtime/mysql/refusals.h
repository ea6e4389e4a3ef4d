/*
 * What Aurora refuses a master user although SHOW GRANTS allows it: to change the database `mysql` and reserved users,
 * and to take the global read lock.
 *
 * MySQL's own way to except a database, `partial_revokes`, would turn off patterns in grants, which work on Aurora.
 * So this stops scripts and habits, but not somebody who sets out to get around it, as by INSERT ... SELECT into a view.
 */

enum { ACCESS_DENIED = 1044, USER_DENIED = 1045, OPTION_PREVENTS = 1290, USER_FAILED = 1396 };

static int
refuse_database(void *session)
{
	struct text user = name_of(session, "priv_user"), host = name_of(session, "priv_host");

	fail(ACCESS_DENIED, "Access denied for user '%.*s'@'%.*s' to database 'mysql'", 0,
		 (int) user.length, user.start, (int) host.length, host.start);
	return 1;
}

/* Whether a table is first named in a subquery of an INSERT or a DELETE. MySQL reports those as written, too. */
static bool
is_only_read(const struct table_use *use)
{
	bool reads = false;

	for (struct word word = first(use->query); use->kind != UPDATED && !is_end(word); word = next(word))
		if (is(word, "select delete"))
			reads = is(word, "select");
		else if (word.text.length == use->table.length && memcmp(word.text.start, use->table.start, word.text.length) == 0)
			return reads;
	return false;
}

/* Refuses to write rows, also through views, routines and prepared statements. */
static int
check_table(void *session, const struct table_use *use)
{
	if (!equals(use->database, "mysql") || administrates(session) || is_only_read(use))
		return 0;
	return refuse_database(session);
}

/* Whether the name that begins with this word is of something in `mysql`. */
static bool
in_mysql(void *session, struct word name)
{
	return is(next(name), ".") ? equals(name.text, "mysql") : uses(session, "mysql");
}

/* Whether a statement creates, changes or drops something in `mysql`. What it only reads from there doesn't count. */
static bool
changes_mysql(void *session, struct word verb, struct word kind, struct word name)
{
	if (is(kind, "index"))
	{
		while (!is_end(name) && !is(name, "on"))
			name = next(name);
		return in_mysql(session, next(name));
	}
	if (in_mysql(session, name))
		return true;
	if (is(verb, "create") || (is(verb, "alter") && !is(kind, "table")))
		return false;
	for (; !is_end(name); name = next(name))
		if (is(name, is(verb, "alter") ? "rename to as table" : ", to") && in_mysql(session, next(name)))
			return true;
	return false;
}

/* The first reserved one among the accounts that a statement names, from `name` on. */
static struct word
reserved_account(struct word name, bool since_84)
{
	while (!is_end(name) && !(since_84 && equals(name.text, "rdsproxyadmin")) &&
		   !among(name.text, "rdsadmin rdsrepladmin rdsrepladmin_priv_checks_user rds_superuser_role"))
	{
		while (!is_end(name) && !is(name, ", to"))
			if (is(name = next(name), "default")) /* roles follow */
				name = next((struct word) {.after = name.end, .end = name.end});
		name = next(name);
	}
	return name;
}

/* Refuses FLUSH TABLES WITH READ LOCK, unless it names tables. */
static int
check_flush(void *session, struct word what)
{
	struct text user, host;

	if (is(what, "local no_write_to_binlog"))
		what = next(what);
	if (!is(what, "table tables") || !is(next(what), "with") || administrates(session))
		return 0;
	user = name_of(session, "priv_user");
	host = name_of(session, "priv_host");
	if (equals(user, "aurora_lab_drill")) /* It holds up a program's writes, to cut one off (`testing/drill/binlog.py`). */
		return 0;
	fail(USER_DENIED, "Access denied for user '%.*s'@'%.*s' (using password: YES). Aurora MySQL allows no global read "
		 "lock: name the tables, or run mysqldump with --set-gtid-purged=OFF and without --source-data", 0,
		 (int) user.length, user.start, (int) host.length, host.start);
	return 1;
}

static int
check_statement(void *session, const struct statement *statement, bool since_84)
{
	struct word verb = first(statement->query), kind = next(verb), name;

	if (is(verb, "flush"))
		return check_flush(session, kind);
	if (!is(verb, "create alter drop rename") || administrates(session))
		return 0;
	/* Before the kind, there may be a definer and other options. */
	while (is(kind, "or replace algorithm definer sql security invoker unique fulltext spatial current_user ( ) = @ ."))
		kind = next(is(kind, "= @ .") ? next(kind) : kind);
	for (name = next(kind); is(name, "if not exists");)
		name = next(name);
	if (is(kind, "table tables view index procedure function event"))
		return changes_mysql(session, verb, kind, name) ? refuse_database(session) : 0;
	if (!is(kind, "user role") || is_end(name = reserved_account(name, since_84)))
		return 0;
	fail(USER_FAILED, "Operation %.*s %.*s failed for '%.*s', which Aurora MySQL reserves", 0,
		 (int) verb.text.length, verb.text.start, (int) kind.text.length, kind.text.start,
		 (int) name.text.length, name.text.start);
	return 1;
}

/*
 * Gives a reader's refusal Aurora's words, by which drivers know that they have to connect again. A reader here needs
 * `super_read_only`, because a master user may write despite `read_only`. The message is in a buffer of the caller's.
 */
static void
reword(const struct failure *failure)
{
	static const char ours[] = "--super-read-only";
	char *at;

	if (failure->number == OPTION_PREVENTS &&
		(at = memmem(failure->message.start, failure->message.length, ours, strlen(ours))) != NULL)
		memmove(at + strlen("--"), at + strlen("--super-"), strlen(at + strlen("--super-")) + 1);
}
