#include "tools/load/zookeeper.h"

#include <string.h>

#include "base/check.h"

/* Fuzzed by: load */

#define NONE           UINT32_MAX /* -1: any version, no error, the type of an operation that has failed */
#define SESSION_MS     30000u
#define PASSWORD_BYTES 16u
#define PERMIT_ALL     31u

enum operation { CREATE = 1, GET_DATA = 4, SET_DATA = 5, SYNC = 9, MULTI = 14 };

/* The reply that opens a session has the protocol's version, 0, where others have their xid. */
enum xid { XID_SESSION, XID_SINGLE, XID_SYNC, XID_MULTI };

/* Places in a reply, whose first bytes are kept in `line`. */
enum place {
    AT_XID = 4,
    AT_SESSION_MS = 8,
    AT_ERROR = 16,
    AT_FIRST_TYPE = 20, /* of a multi, which reports its errors there */
    HEAD_BYTES = 24     /* no reply to these requests is shorter, but for an error */
};

/* --- requests --- */

static void add_number(struct bytes *out, uint32_t number)
{
    uint8_t raw[4];
    put_u32(raw, number);
    bytes_append(out, raw, sizeof raw);
}

static void add_bool(struct bytes *out, bool value)
{
    bytes_append(out, &(uint8_t){value}, 1);
}

static void add_text(struct bytes *out, const char *text)
{
    add_number(out, (uint32_t)strlen(text));
    bytes_append_text(out, text);
}

/** @return where it begins, for end_message() */
static size_t begin_message(struct bytes *out, enum xid xid)
{
    const size_t begin = out->length;
    add_number(out, 0);
    add_number(out, xid);
    return begin;
}

static void end_message(struct bytes *out, size_t begin)
{
    CHECK(!out->overflow, "a request of %zu bytes", out->length);
    put_u32(out->data + begin, (uint32_t)(out->length - begin - AT_XID));
}

static void add_create(struct bytes *out, const struct znode *node)
{
    add_text(out, node->path);
    add_text(out, node->data);
    add_number(out, 1); /* entry in its access list */
    add_number(out, PERMIT_ALL);
    add_text(out, "world");
    add_text(out, "anyone");
    add_number(out, 0); /* persistent */
}

static void add_set(struct bytes *out, const struct znode *node)
{
    add_text(out, node->path);
    add_text(out, node->data);
    add_number(out, NONE);
}

/** @param operation  that follows; NONE ends the multi */
static void add_multi_head(struct bytes *out, uint32_t operation)
{
    add_number(out, operation);
    add_bool(out, operation == NONE);
    add_number(out, NONE);
}

void zookeeper_open_session(struct bytes *out)
{
    static const uint8_t zeros[PASSWORD_BYTES];
    const size_t begin = begin_message(out, XID_SESSION);
    bytes_append(out, zeros, sizeof(uint64_t)); /* the last change that it has seen */
    add_number(out, SESSION_MS);
    bytes_append(out, zeros, sizeof(uint64_t)); /* a new session */
    add_number(out, PASSWORD_BYTES);
    bytes_append(out, zeros, PASSWORD_BYTES);
    add_bool(out, false); /* not read-only */
    end_message(out, begin);
}

void zookeeper_create(const struct znode *node, struct bytes *out)
{
    const size_t begin = begin_message(out, XID_SINGLE);
    add_number(out, CREATE);
    add_create(out, node);
    end_message(out, begin);
}

void zookeeper_set(const struct znode *node, struct bytes *out)
{
    const size_t begin = begin_message(out, XID_SINGLE);
    add_number(out, SET_DATA);
    add_set(out, node);
    end_message(out, begin);
}

void zookeeper_set_and_create(const struct znode *set, const struct znode *created, struct bytes *out)
{
    const size_t begin = begin_message(out, XID_MULTI);
    add_number(out, MULTI);
    add_multi_head(out, SET_DATA);
    add_set(out, set);
    add_multi_head(out, CREATE);
    add_create(out, created);
    add_multi_head(out, NONE);
    end_message(out, begin);
}

void zookeeper_get(const char *path, struct bytes *out)
{
    const size_t begin = begin_message(out, XID_SINGLE);
    add_number(out, GET_DATA);
    add_text(out, path);
    add_bool(out, false); /* no watch */
    end_message(out, begin);
}

void zookeeper_sync_and_get(const char *path, struct bytes *out)
{
    const size_t begin = begin_message(out, XID_SYNC);
    add_number(out, SYNC);
    add_text(out, path);
    end_message(out, begin);
    zookeeper_get(path, out);
}

/* --- replies --- */

static uint32_t number_at(const struct response *self, enum place place)
{
    return get_u32((const uint8_t *)self->line + place);
}

/** Its length has come. */
static void begin_reply(struct response *self)
{
    self->left = get_u32((const uint8_t *)self->line);
    if (self->left < AT_FIRST_TYPE - AT_XID || self->left > RESPONSE_BODY_BYTES_MAX)
        self->why = "a reply's length is out of bounds";
}

static void end_reply(struct response *self)
{
    const uint32_t xid = number_at(self, AT_XID);
    bool failed = xid == XID_SESSION ? number_at(self, AT_SESSION_MS) == 0 : number_at(self, AT_ERROR) != 0;
    if (xid > XID_MULTI)
        self->why = "a reply to no request";
    else if (!failed && self->line_bytes < HEAD_BYTES)
        self->why = "a reply without its result";
    else if (!failed && xid == XID_MULTI)
        failed = number_at(self, AT_FIRST_TYPE) == NONE;
    self->status = failed || self->status == 500 ? 500 : 200;
    self->keep_alive = !(failed && xid == XID_SESSION);
    self->phase = xid == XID_SYNC ? RESPONSE_MORE : RESPONSE_DONE;
    self->line_bytes = 0;
}

enum response_verdict zookeeper_feed(struct response *self, const char *data, size_t bytes)
{
    for (size_t at = 0; at < bytes && self->why == NULL;) {
        const bool has_length = self->line_bytes >= AT_XID;
        size_t taken = 1;
        if (self->phase == RESPONSE_DONE) {
            self->why = "bytes after the reply";
            break;
        }
        if (self->line_bytes < HEAD_BYTES)
            self->line[self->line_bytes++] = data[at];
        else
            taken = bytes - at < self->left ? bytes - at : self->left;
        at += taken;
        if (has_length && (self->left -= taken) == 0)
            end_reply(self);
        else if (self->line_bytes == AT_XID)
            begin_reply(self);
    }
    return self->why ? RESPONSE_BAD : self->phase == RESPONSE_DONE ? RESPONSE_DONE : RESPONSE_MORE;
}
