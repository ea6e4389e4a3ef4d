/* With LD_PRELOAD, `stat` finds a file under any spelling of its last name, as on a Mac. That is how MySQL asks. */
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

int
stat(const char *path, struct stat *result)
{
	const char *slash = strrchr(path, '/');
	char parent[PATH_MAX];
	struct dirent *entry;
	DIR *folder;
	int status = fstatat(AT_FDCWD, path, result, 0);

	if (status == 0 || slash == NULL)
		return status;
	snprintf(parent, sizeof(parent), "%.*s/", (int) (slash - path), path);
	if ((folder = opendir(parent)) == NULL)
		return status;
	while (status != 0 && (entry = readdir(folder)) != NULL)
		if (strcasecmp(entry->d_name, slash + 1) == 0)
			status = fstatat(dirfd(folder), entry->d_name, result, 0);
	closedir(folder);
	return status;
}

/* The names under which programs call it, by their options and the version of glibc that they were built for. */

int
stat64(const char *path, struct stat64 *result)
{
	return stat(path, (struct stat *) result);
}

int
__xstat(int version, const char *path, struct stat *result)
{
	return stat(path, result);
}

int
__xstat64(int version, const char *path, struct stat *result)
{
	return stat(path, result);
}
