#include "base/kv/kv_purge.h"

#include <rocksdb/c.h>

#include "base/kv/kv_internal.h"

#define REWRITE_LAST_LEVEL 2 /* BottommostLevelCompaction::kForce */

static void merge_range(rocksdb_t *database, char first)
{
    const char limit = (char)(first + 1);
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    /* The first pass may only move a table down a level, without dropping any of its values. */
    rocksdb_compact_range_opt(database, options, &first, 1, &limit, 1);
    rocksdb_compactoptions_set_bottommost_level_compaction(options, REWRITE_LAST_LEVEL);
    rocksdb_compact_range_opt(database, options, &first, 1, &limit, 1);
    rocksdb_compactoptions_destroy(options);
}

enum error_code kv_purge(const char *folder, const char *first_bytes, struct error *error)
{
    struct kv *store = NULL;
    if (kv_open(folder, &(struct kv_options){0}, &store, error) != ERROR_OK)
        return error->code;
    for (const char *first = first_bytes; *first != '\0'; first++)
        merge_range(store->db, *first);
    /* A merge returns no result, but after one has failed, the store refuses even an empty write. */
    struct kv_batch *nothing = kv_batch_new();
    const enum error_code code = kv_write(store, nothing, (struct kv_write_options){0}, error);
    kv_batch_free(nothing);
    kv_close(store);
    return code;
}
