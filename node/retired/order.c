#include "node/retired/order.h"

#include <string.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"

/* Not fuzzed. Input: its own files, which disk_small_read() checks */

#define ORDER       "convert-order"
#define ANSWER      "convert-answer"
#define ACCEPTED    "accepted"
#define PATIENCE_MS 10000u
#define LOOK_MS     50u

static enum error_code write_file(const char *data_dir, const char *name, const char *text,
                                  struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, data_dir, name);
    return disk_small_write(path, span_text(text), error);
}

static void remove_file(const char *data_dir, const char *name)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, data_dir, name);
    if (disk_exists(path))
        (void)!disk_remove(path, &(struct error){0});
}

/** @return false if the file is missing, or still being written */
static bool take_file(const char *data_dir, const char *name, char out[ORDER_BYTES])
{
    char path[PATH_TEXT_BYTES];
    path_join(path, data_dir, name);
    SCOPED_BYTES(text, 0);
    const bool is_read =
        disk_exists(path) && disk_small_read(path, &text, &(struct error){0}) == ERROR_OK && text.length > 0;
    if (is_read) {
        (void)text_print(out, ORDER_BYTES, "%.*s", (int)text.length, (const char *)text.data);
        remove_file(data_dir, name);
    }
    return is_read;
}

enum error_code order_give(const char *data_dir, const char *names, struct error *error)
{
    char answer[ORDER_BYTES];
    remove_file(data_dir, ANSWER);
    if (write_file(data_dir, ORDER, names, error) != ERROR_OK)
        return error->code;
    for (unsigned waited_ms = 0; waited_ms < PATIENCE_MS; waited_ms += LOOK_MS) {
        if (take_file(data_dir, ANSWER, answer))
            return strcmp(answer, ACCEPTED) == 0 ? ERROR_OK
                                                 : error_set(error, ERROR_CONFLICT, "%.500s", answer);
        clock_sleep(LOOK_MS);
    }
    char unread[ORDER_BYTES];
    if (!take_file(data_dir, ORDER, unread))
        return error_set(error, ERROR_UNKNOWN,
                         "the node has read the order, but hasn't answered, so it may hold. Check the node's "
                         "disk, and see for whom it still waits: autonomy status");
    return error_set(
        error, ERROR_UNAVAILABLE,
        "no node that waits for a conversion runs on %.300s. If it is stopped, start it and try again",
        data_dir);
}

bool order_take(const char *data_dir, char names[ORDER_BYTES])
{
    return take_file(data_dir, ORDER, names);
}

void order_answer(const char *data_dir, const char *refusal)
{
    (void)!write_file(data_dir, ANSWER, refusal != NULL ? refusal : ACCEPTED, &(struct error){0});
}

void order_forget(const char *data_dir)
{
    remove_file(data_dir, ORDER);
    remove_file(data_dir, ANSWER);
}
