/* The commit of test programs. The product links autonomy_commit in its place, so that a commit relinks no test. */
#include "base/version.h"

const char *version_commit(void)
{
    return "unknown";
}
