#include "base/kv/kv_options.h"

#include <limits.h>

#include "base/check.h"
#include "base/kv/kv_memory.h"

#define MEMORY_BYTES_DEFAULT (64u * 1024u * 1024u)
#define MEMORY_BYTES_MIN     (1024u * 1024u)
#define FIRST_LEVEL_FILES    8
#define SECOND_LEVEL_BYTES   (128ull * 1024 * 1024)
#define BLOCK_BYTES          (16u * 1024u) /* merges take a fifth less time than with 4 KiB */
#define WRITE_OUT_BYTES (512u * 1024u)     /* of a table at once: the log's sync would wait for a whole one */
#define INFO_LOG_HEADERS_ONLY 5
#define FILTER_BITS           10 /* a key: one miss in a hundred reads a block in vain */
#define OPEN_FILES_MAX        512
#define MANIFEST_BYTES_MAX    (16u * 1024u * 1024u)
/* Of tables. Folders move between nodes, as checkpoints and backups, and RocksDB writes the newest format that
 * it knows: by itself, that of Debian 13 writes one that Debian 12's can't read. */
#define TABLE_FORMAT          5

static _Atomic unsigned memory_percent = 100;

/* For each first two bytes of a key the memtable remembers where it last inserted, and looks there first.
 * Most keys of the state follow the last one of their kind; without this, applying took half as long again,
 * or batches had to be sorted. The C interface has no function for it; a RocksDB that doesn't know it is
 * slower.
 *
 * Not for a store that deletes ranges, as the log does: RocksDB 7 uses the same hint for its list of those, and corrupts both. */
static void insert_by_prefix(rocksdb_options_t *options)
{
    char *text = NULL;
    rocksdb_get_options_from_string(options, "memtable_insert_with_hint_prefix_extractor=fixed:2", options,
                                    &text);
    rocksdb_free(text);
}

/* Tables of the first level span all kinds of keys, so each merge of them writes the second level anew: it is kept as small
 * as the first. What sinks deeper is mostly the audit trail and seldom read; it is compressed, the harder the less often it is
 * written again. */
static void levels_plan(rocksdb_options_t *options)
{
    int compression[] = {rocksdb_no_compression, rocksdb_no_compression, rocksdb_lz4_compression,
                         rocksdb_zstd_compression};
    rocksdb_options_set_compression_per_level(options, compression,
                                              sizeof compression / sizeof compression[0]);
    rocksdb_options_set_max_bytes_for_level_base(options, SECOND_LEVEL_BYTES);
    rocksdb_options_set_target_file_size_base(options, SECOND_LEVEL_BYTES / 8);
    rocksdb_options_set_target_file_size_multiplier(options, 2);
}

static void tables_plan(rocksdb_options_t *options, const struct kv_options *wanted, size_t memory)
{
    rocksdb_cache_t *cache = rocksdb_cache_create_lru(memory / (WRITE_BUFFERS + 1));
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_format_version(table, TABLE_FORMAT);
    rocksdb_block_based_options_set_block_size(table, BLOCK_BYTES);
    rocksdb_block_based_options_set_block_cache(table, cache);
    /* Held by each open file, not by the cache: a filter larger than one of the cache's shards would be read
     * anew for every key that isn't there. */
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 0);
    if (!wanted->wal) /* the state asks for keys that aren't there (request ids), the log never does */
        rocksdb_block_based_options_set_filter_policy(table,
                                                      rocksdb_filterpolicy_create_bloom_full(FILTER_BITS));
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_block_based_options_destroy(table); /* the options hold both */
    rocksdb_cache_destroy(cache);
}

void kv_memory_share(unsigned percent)
{
    CHECK(percent >= 1 && percent <= 100, "%u%% of the memory", percent);
    memory_percent = percent;
}

size_t kv_options_memory(const struct kv_options *wanted)
{
    const uint64_t whole = wanted->memory_bytes ? wanted->memory_bytes : MEMORY_BYTES_DEFAULT;
    const size_t memory = (size_t)(whole * memory_percent / 100);
    return memory > MEMORY_BYTES_MIN ? memory : MEMORY_BYTES_MIN;
}

rocksdb_options_t *kv_options_make(const struct kv_options *wanted)
{
    const size_t memory = kv_options_memory(wanted);
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, wanted->create);
    rocksdb_options_set_paranoid_checks(options, 1);
    rocksdb_options_set_info_log_level(options, INFO_LOG_HEADERS_ONLY);
    rocksdb_options_set_stats_dump_period_sec(options, 0);
    rocksdb_options_set_compression(options, rocksdb_no_compression);
    /* RocksDB 8.4 changed this default. With dynamic levels, the sizes and compression of levels_plan() would
     * apply to other levels than they name. */
    rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 0);
    tables_plan(options, wanted, memory);
    rocksdb_options_set_write_buffer_size(options, memory / (WRITE_BUFFERS + 1));
    rocksdb_options_set_max_write_buffer_number(options, WRITE_BUFFERS);
    rocksdb_options_set_level0_file_num_compaction_trigger(options, FIRST_LEVEL_FILES);
    /* When merges lag behind, writers are slowed down, more with each table, but never stopped: only the
     * first kind of wait can be ended, see kv_close_soon(). */
    rocksdb_options_set_level0_slowdown_writes_trigger(options, SLOW_FILES);
    rocksdb_options_set_level0_stop_writes_trigger(options, INT_MAX);
    rocksdb_options_set_hard_pending_compaction_bytes_limit(options, 0);
    rocksdb_options_set_max_total_wal_size(options, memory);
    if (!wanted->wal) {
        /* Ten bits a key. It is cleared in new memory while writers wait for the next memtable. */
        rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, 0.005);
        rocksdb_options_set_memtable_whole_key_filtering(options, 1);
        insert_by_prefix(options);
        levels_plan(options);
    }
    rocksdb_options_set_bytes_per_sync(options, WRITE_OUT_BYTES);
    rocksdb_options_set_max_background_jobs(options, 2);
    rocksdb_options_set_avoid_unnecessary_blocking_io(options, 1); /* a reader doesn't remove old files */
    rocksdb_options_set_max_open_files(options, OPEN_FILES_MAX);
    rocksdb_options_set_max_manifest_file_size(options, MANIFEST_BYTES_MAX);
    rocksdb_options_set_manifest_preallocation_size(options, 64 * 1024);
    rocksdb_options_set_wal_recovery_mode(options, wanted->recover_point_in_time || wanted->stop_at_damage
                                                       ? rocksdb_point_in_time_recovery
                                                       : rocksdb_tolerate_corrupted_tail_records_recovery);
    return options;
}
