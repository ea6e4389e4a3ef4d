/* Reads the text of a statement. */

static bool
in_word(char c)
{
	return isalnum((unsigned char) c) || c == '_' || c == '$' || (c & 0x80);
}

static const char *
skip_space(const char *at, const char *end)
{
	while (at < end && isspace((unsigned char) *at))
		at++;
	return at;
}

/* Returns the end of `word` if it begins here, in upper or lower case or between backticks; otherwise NULL. */
static const char *
after_word(const char *at, const char *end, const char *word)
{
	size_t length = strlen(word);
	bool quoted = at < end && *at == '`';

	at += quoted;
	if ((size_t) (end - at) < length + quoted || strncasecmp(at, word, length) != 0)
		return NULL;
	at += length;
	if (quoted)
		return *at == '`' ? at + 1 : NULL;
	return at < end && in_word(*at) ? NULL : at;
}

/* Returns the end of a string, a quoted name or a comment that begins here, or `at` if there is none. */
static const char *
after_quoted(const char *at, const char *end)
{
	char quote = *at;
	const char *found;

	if (quote == '\'' || quote == '"')
	{
		for (at++; at < end && *at != quote; at++)
			if (*at == '\\')
				at++;
		return at < end ? at + 1 : end;
	}
	if (quote == '#' || (quote == '-' && end - at > 2 && at[1] == '-' && isspace((unsigned char) at[2])))
	{
		found = memchr(at, '\n', end - at);
		return found != NULL ? found + 1 : end;
	}
	/* What MySQL runs in a comment (/ *! … * /) is a part of the statement. */
	if (quote == '/' && end - at > 2 && at[1] == '*' && at[2] != '!')
	{
		found = memmem(at + 2, end - at - 2, "*/", 2);
		return found != NULL ? found + 2 : end;
	}
	return at;
}

/* A word, a sign, or what stands between quotes; and where the statement goes on. At its end, the text is empty. */
struct word { struct text text; bool quoted; const char *after, *end; };

static struct word
next(struct word before)
{
	const char *at = before.after, *end = before.end, *after;

	while ((at = skip_space(at, end)) < end)
	{
		if (*at == '`' || *at == '\'' || *at == '"')
		{
			after = *at == '`' ? memchr(at + 1, '`', end - at - 1) : after_quoted(at, end) - 1;
			if (after == NULL || after == at)
				break;
			return (struct word) {{at + 1, after - at - 1}, true, after + 1, end};
		}
		if ((after = after_quoted(at, end)) != at)
			at = after;
		else if (end - at > 2 && memcmp(at, "/*!", 3) == 0)
			for (at += 3; at < end && isdigit((unsigned char) *at);)
				at++;
		else if (end - at > 1 && memcmp(at, "*/", 2) == 0)
			at += 2;
		else
		{
			for (after = at + 1; after < end && in_word(*at) && in_word(*after);)
				after++;
			return (struct word) {{at, after - at}, false, after, end};
		}
	}
	return (struct word) {{end, 0}, false, end, end};
}

static struct word
first(struct text query)
{
	return next((struct word) {.after = query.start, .end = query.start + query.length});
}

static bool
is_end(struct word word)
{
	return word.text.start == word.end;
}

/* Whether a text is one of `words`, which have spaces between them. */
static bool
among(struct text text, const char *words)
{
	for (size_t length; (length = strcspn(words, " ")) > 0; words += length + (words[length] == ' '))
		if (length == text.length && strncasecmp(text.start, words, length) == 0)
			return true;
	return false;
}

/* The same for keywords and signs. */
static bool
is(struct word word, const char *keywords)
{
	return !word.quoted && among(word.text, keywords);
}
