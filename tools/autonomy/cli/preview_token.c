#include "tools/autonomy/cli/preview_token.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/hash.h"
#include "tools/autonomy/cli/hints.h"

#define TOKEN_BYTES 16u

enum cli_exit preview_token_check(struct cli *cli, json_t *facts, json_t *shown)
{
    const char *given = cli_typed(cli, "preview-token");
    char *text = json_dumps(facts, JSON_COMPACT | JSON_SORT_KEYS), token[2 * TOKEN_BYTES + 1];
    uint8_t digest[DIGEST_BYTES];
    CHECK(text != NULL, "out of memory");
    hash_once(text, strlen(text), digest);
    hex_encode(digest, TOKEN_BYTES, token);
    free(text);
    json_decref(facts);
    json_object_set_new(shown, "preview_token", json_string(token));
    if (given == NULL || strcmp(given, token) == 0)
        return CLI_DONE;
    (void)cli_fail(cli, CLI_FAILED,
                   "this is no longer the change that the preview showed; nothing was changed");
    hint_say(cli, "preview it again, and use the new token");
    return CLI_FAILED;
}
