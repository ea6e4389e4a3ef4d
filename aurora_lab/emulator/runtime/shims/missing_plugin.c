/* Takes the place of wal2json, to say that the limit is the lab's.
 *
 * PostgreSQL calls Pg_magic_func before it compares versions, so one library serves all of them. The declarations
 * below haven't changed since version 14.
 */
#include <stdbool.h>
#include <stddef.h>

#define ERROR 21
#define FEATURE_NOT_SUPPORTED (('A' - '0') << 6) /* SQLSTATE 0A000 */

bool errstart(int level, const char *domain);
int errcode(int sqlstate);
int errmsg(const char *format, ...);
int errhint(const char *format, ...);
void errfinish(const char *file, int line, const char *function);

const void *Pg_magic_func(void)
{
    errstart(ERROR, NULL);
    errcode(FEATURE_NOT_SUPPORTED);
    errmsg("Aurora has the output plugin \"wal2json\", but this local region doesn't");
    errhint("Use pgoutput or test_decoding.");
    errfinish("missing_plugin.c", __LINE__, __func__);
    return NULL;
}
