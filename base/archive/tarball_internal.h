/* What the parts of tarball.h share: tarball.c writes, tarball_reader.c goes through an archive entry by entry, and
 * tarball_unpack.c makes files of the entries. */
#pragma once

#include <archive.h>
#include <archive_entry.h>
#include <locale.h>
#include <sys/stat.h>

#include "base/archive/tarball.h"
#include "base/archive/tarball_rules.h"

#define BLOCK_BYTES (256u * 1024u)

/** libarchive converts names by the thread's locale, and in "C" it can't. */
locale_t tarball_names_as_utf8(locale_t *before);
void tarball_names_as_before(locale_t utf8, locale_t before);
/** What stays of a file's or folder's mode. */
mode_t tarball_kept_mode(mode_t mode);

struct tarball_reader {
    struct archive *archive;
    const struct tarball_bounds *bounds;
    enum tarball_kind kind;
    uint64_t bytes, bytes_max;    /* of the entries so far; of all */
    char top[TARBALL_PATH_BYTES]; /* the one folder that holds everything; "": there is none */
    char *block;                  /* BLOCK_BYTES for the caller */

    int file; /* the reader's own, from here on */
    int64_t file_bytes, offset;
    uint64_t head_bytes_left; /* what libarchive may still read in order to find the next entry */
    char *input;
    locale_t utf8, locale_before;
};

/** The caller calls tarball_reader_close() whatever this returns. No error names the file. */
enum error_code tarball_reader_open(struct tarball_reader *self, const char *file,
                                    const struct tarball_bounds *bounds, struct error *error) MUST_USE;
void tarball_reader_close(struct tarball_reader *self);
/** @param entry  NULL after the last one @param path  where it is unpacked to; "": nowhere */
enum error_code tarball_reader_next(struct tarball_reader *self, struct archive_entry **entry,
                                    char path[TARBALL_PATH_BYTES], struct error *error) MUST_USE;
/** Where a path of the archive is unpacked to; "": nowhere. */
enum error_code tarball_reader_path(const struct tarball_reader *self, const char *written,
                                    char out[TARBALL_PATH_BYTES], struct error *error) MUST_USE;
/** Adds to `bytes`. @return ERROR_TOO_BIG past `bytes_max` */
enum error_code tarball_reader_count(struct tarball_reader *self, uint64_t bytes,
                                     struct error *error) MUST_USE;
/** @return ERROR_CLOSED: the caller of tarball.h doesn't want to go on */
enum error_code tarball_reader_ask(const struct tarball_reader *self, struct error *error) MUST_USE;
/** What libarchive has against the archive. @return ERROR_CORRUPT */
enum error_code tarball_reader_fault(const struct tarball_reader *self, struct error *error);
