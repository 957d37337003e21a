/* Reads all stored archives from the disk, a slice at a time, and has those set aside whose digest is wrong.
 *
 * Threads: one at a time that may wait for the disk. */
#pragma once

#include "node/files/files.h"

struct file_check;

struct file_check_slice {
    uint64_t bytes;
    bool is_over;
    struct error error; /* something couldn't be checked; damage is no error */
};

struct file_check *file_check_new(struct files *files);
void file_check_free(struct file_check *self);
struct file_check_slice file_check_read(struct file_check *self, uint64_t bytes_max);
