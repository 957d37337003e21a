/* What follows from a node's settings, and what must hold between them. For config.c only. */
#pragma once

#include "base/bytes.h"
#include "base/document/document.h"
#include "node/config.h"

/* What is wrong, a line each. */
struct source {
    const struct document *document;
    struct bytes faults;
};

#define refuse(source, setting, ...)                                                                         \
    document_fault((source)->document, setting, &(source)->faults, __VA_ARGS__)

/** No shell reads the file: "~" and "$HOME" would be names of folders. @param path  may be NULL */
void config_check_path(struct source *source, const char *setting, const char *path, bool absolute);
/** Derives what was left out, and refuses what doesn't fit together. Each setting by itself is valid. */
void config_complete(struct source *source, struct config *config);
