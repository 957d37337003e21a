/* Quotes words in the commands that we suggest. A version, a label or a flag's key may hold anything. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"

void shell_append_word(struct bytes *out, const char *text);
const char *shell_word(const char *text, struct arena *arena);
