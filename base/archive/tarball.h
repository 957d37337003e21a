/* Tar archives, compressed with gzip: of a folder, the same folder giving the same bytes, or of files from memory; and
 * unpacked so that nothing in them reaches beyond their folder.
 *
 * An archive grows as FILE.partial and takes its name when it is whole and synced, so nobody finds half of one.
 *
 * Reading takes tar with every compression that libarchive does by itself (it never runs a program for one), zip, and a single
 * program (tarball_artifact.h). Where one top folder holds everything, its content is unpacked. No error of reading names the
 * archive: the caller knows what its user calls it.
 * What may be unpacked is decided in tarball_rules.h. Owners, times and special modes of an archive are left
 * aside, and nobody but the owner may write to a file: so a checkout gives the same archive whatever its umask lets others
 * write.
 *
 * Threads: any. */
#pragma once

#include <stdint.h>

#include "base/archive/outline.h"
#include "base/archive/tarball_rules.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/limits.h"

/** An archive may grow to so many times its size; up to TARBALL_SMALL_BYTES nobody counts. */
#define TARBALL_GROWTH_MAX  100u
#define TARBALL_SMALL_BYTES (16u * 1024u * 1024u)
#define TARBALL_FILES_MAX   10000000u /* that any host's limits.files allows */

/* A host's limits, unless its settings have others. */
#define TARBALL_DEFAULT_ARCHIVE_BYTES  (2ull << 30)
#define TARBALL_DEFAULT_UNPACKED_BYTES (8ull << 30)
#define TARBALL_DEFAULT_FILES          100000u

struct tarball_totals {
    uint64_t archive_bytes, unpacked_bytes, files;
};

enum tarball_kind { TARBALL_TAR, TARBALL_ZIP, TARBALL_PROGRAM };

struct tarball_bounds {
    uint64_t bytes, files;       /* of what is unpacked, folders and links included */
    uint64_t free_bytes;         /* what the disk must keep free */
    const char *const *links_to; /* folders of this host to which links may lead by absolute paths */
    size_t links_to_count;
    const char *name, *version; /* of the artifact that a single program becomes; NULL: one is refused */
    bool composes_names;        /* lets libarchive rewrite names to Unicode NFC; see agent/retired */
    bool keeps_macos_files;     /* unpacks `._NAME` and `__MACOSX`; likewise */
    const char
        *top; /* of tarball_read_with_top(); NULL: it is searched for, which may read the whole archive */
    /** Asked about every megabyte; false ends it with ERROR_CLOSED. May be NULL. */
    bool (*go_on)(void *context);
    void *context;
    struct tarball_totals *totals; /* gets what tarball_unpack() has counted; may be NULL */
    struct outline *outline; /* gets most files in place of the folder, but not artifact.yaml; may be NULL */
};

struct tarball; /* one that is being written */

/** @param mode     of the archive, such as 0600
 * @param replace  what is there in the end; else that is ERROR_EXISTS, now or in tarball_end() */
enum error_code tarball_begin(const char *path, unsigned mode, bool replace, struct tarball **out,
                              struct error *error) MUST_USE;
/** Adds a file that its owner alone can read. */
enum error_code tarball_add(struct tarball *self, const char *name, struct span content, uint64_t mtime_s,
                            struct error *error) MUST_USE;
/** Gives the archive its name. Frees `self` in any case. */
enum error_code tarball_end(struct tarball *self, struct error *error) MUST_USE;
/** Gives up: the partial file goes. Takes NULL. */
void tarball_abandon(struct tarball *self);

/** Packs all that is in the folder, but for the archive itself and its signature. Links may lead to absolute paths: whoever
 * unpacks it decides about them. @return ERROR_CONFLICT: a file changed meanwhile @param file  replaced whole, and durable on return */
enum error_code tarball_pack(const char *folder, const char *file, struct error *error) MUST_USE;

struct tarball_choice {
    /** @param path  within the folder  @return false: it is left out, with all that is below it */
    bool (*takes)(void *context, const char *path);
    /** Asked after the last file. With an error, no archive is made. */
    enum error_code (*check)(void *context, struct error *error);
    void *context;
    struct span manifest; /* is packed instead of the folder's artifact.yaml; no bytes: that is */
};
/** Likewise, but only a part of the folder. @param choice  NULL: all */
enum error_code tarball_pack_chosen(const char *folder, const char *file, const struct tarball_choice *choice,
                                    struct error *error) MUST_USE;
/** Packs a single program with its artifact.yaml, likewise. @param name  of the artifact */
enum error_code tarball_pack_program(const char *program, const char *name, struct span manifest,
                                     const char *file, struct error *error) MUST_USE;

/** What a file is, by its first bytes. What is neither zip nor a program counts as tar. @return ERROR_NOT_FOUND, ERROR_IO */
enum error_code tarball_kind(const char *file, enum tarball_kind *out, struct error *error) MUST_USE;
/** Unpacks into an empty folder. On failure the caller removes what is there.
 * @return ERROR_DENIED: the archive wants what it may not; ERROR_TOO_BIG; ERROR_CORRUPT; ERROR_NO_SPACE;
 *         ERROR_CLOSED; ERROR_IO */
enum error_code tarball_unpack(const char *file, const char *folder, const struct tarball_bounds *bounds,
                               struct error *error) MUST_USE;
#define TARBALL_URGENT_ADVICE "or for an urgent fix delete the previous version; see disk-full.md"
/** Says that the disk has no more than `free_bytes` left. @return ERROR_NO_SPACE */
enum error_code tarball_disk_full(uint64_t free_bytes, struct error *error);
/** What the archive's files would take on a disk, however full that is.
 * @return ERROR_TOO_BIG, ERROR_CORRUPT, ERROR_CLOSED, ERROR_IO */
enum error_code tarball_measure(const char *file, const struct tarball_bounds *bounds, uint64_t *out,
                                struct error *error) MUST_USE;
/** Reads one file of it, which stands at the root, without unpacking the others.
 * @return ERROR_NOT_FOUND, ERROR_TOO_BIG past the bound of `out`, ERROR_CORRUPT */
enum error_code tarball_read(const char *file, const char *name, struct bytes *out,
                             struct error *error) MUST_USE;
/** Likewise. @param top  gets the one folder that holds everything; "": there is none */
enum error_code tarball_read_with_top(const char *file, const char *name, struct bytes *out,
                                      char top[TARBALL_PATH_BYTES], struct error *error) MUST_USE;
