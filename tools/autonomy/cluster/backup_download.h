/* `autonomy backup download FILE`: fetches a backup in chunks into FILE.partial, which gets its name once it is verified. */
#pragma once

#include "tools/autonomy/cli/cli.h"

extern const struct command backup_download_row;
