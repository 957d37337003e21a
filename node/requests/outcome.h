/* The form in which an outcome crosses from one node to another: the answer to POST /v1/internal/change and
 * /v1/internal/confirm. POST /v1/internal/changes takes several commands and answers with as many outcomes, each behind
 * its length. The same bytes travel by the wire (wired.h). */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "base/error.h"
#include "node/requests/service.h"

#define OUTCOME_CONTENT_TYPE "application/msgpack"

/** Room that an encoded outcome needs at most. */
#define OUTCOME_BYTES_MAX (2u * 1024u * 1024u)

void outcome_encode(const struct outcome *outcome, struct bytes *out);
/** @param out  its `body` is in the arena; written on success only
 * @return ERROR_CORRUPT naming the field */
enum error_code outcome_decode(struct span packed, struct arena *arena, struct outcome *out,
                               struct error *error) MUST_USE;

#define SEVERAL_MAX        256u
#define SEVERAL_HEAD_BYTES 4u
#define SEVERAL_BYTES_MAX  65536u /* of commands: no node's api.body_bytes is less */

void several_append(struct bytes *out, struct span one);
/** Takes the first of `rest`. @return false: there is no whole one */
bool several_next(struct span *rest, struct span *one);
