/* What requests ask of the copier (node/copier), and how far it has come. A job ends soon after the last request for it, unless it is
 * still receiving.
 *
 * Threads: any. */
#pragma once

#include "node/files/files.h"

#define FILE_JOBS_MAX 32u

struct file_jobs;

enum file_job_kind {
    FILE_FETCH,   /* this node fetches a whole file */
    FILE_SPREAD,  /* the other nodes are to fetch it */
    FILE_CATCH_UP /* this node fetches the chunks of an upload that went to other nodes */
};

struct file_job {
    struct file_id id;
    enum file_job_kind kind;
    uint64_t until_ms, due_ms; /* monotonic */

    uint32_t copies,
        needed;            /* of one that spreads: voters that have it, and a majority; 0: not counted yet */
    uint64_t copied_bytes; /* by all of them together */
    char source[ADDRESS_BYTES_MAX]; /* of one that fetches; "": none is known */
    uint64_t total_bytes;
    uint64_t wanted_bytes;             /* of one that catches up */
    char failure[ERROR_MESSAGE_BYTES]; /* of its last step; "": none */
};

struct file_jobs *file_jobs_new(void);
void file_jobs_free(struct file_jobs *self);
/** Starts the job, or keeps it going. @return as it stands; until_ms is 0 if there are too many */
struct file_job file_jobs_ask(struct file_jobs *self, const struct file_id *id, enum file_job_kind kind);
/** Has the first `wanted_bytes` of an upload fetched, and waits briefly for that. Returns at once while an earlier call's job is still
 * running, so that a node that is far behind doesn't slow the upload. */
void file_jobs_catch_up(struct file_jobs *self, const struct file_id *id, uint64_t total_bytes,
                        uint64_t wanted_bytes);

/** Files that are being fetched, but for those that no other node turned out to have. */
uint64_t file_jobs_count_fetches(struct file_jobs *self);

/** Waits for the job that has been due longest. @return false: none was by then, or the jobs were stopped */
bool file_jobs_take(struct file_jobs *self, uint64_t until_ms, struct file_job *out);
/** Stores what a step has found out; an until_ms of 0 ends the job. @param has_received  keeps the job going, at once */
void file_jobs_put(struct file_jobs *self, const struct file_job *job, bool has_received);
void file_jobs_stop(struct file_jobs *self);
