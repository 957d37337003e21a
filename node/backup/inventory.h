/* Compares a node's folder of backups with the backups that are on record.
 *
 * Threads: any but the loop's. */
#pragma once

#include "base/error.h"

struct json_t;

/** Also removes backups that a crash has left half made.
 * @param rows  the result of view_backups()
 * @param found  gets the manifests of the node's backups that aren't on record
 * @param lost  gets the ids of recorded backups that are gone */
enum error_code inventory_compare(const char *folder, const char *node, const struct json_t *rows,
                                  struct json_t *found, struct json_t *lost, struct error *error) MUST_USE;
