/* What a login reads. The first byte says what the input is:
 *   t  a set of keys, a line break, a JWT
 *   c  a set of keys, a header and claims, one a line: they are encoded here, and get a made-up signature
 *   d  a discovery document
 *   b  the path and query with which a browser returns */
#include <jansson.h>
#include <string.h>

#include "base/crypto/jwt.h"
#include "base/crypto/jwt_discovery.h"
#include "fuzz/fuzz.h"
#include "tools/autonomy/access/login_sso.h"

static const struct jwt_wanted wanted = {.issuer = "https://i", .audience = "a", .now_s = 1800000000};

/** Ends the first line. @return what follows it */
static char *cut_line(char *text)
{
    char *end = text + strcspn(text, "\n");
    if (*end != '\0')
        *end++ = '\0';
    return end;
}

static bool verify(const char *key_text, const char *token)
{
    struct error error = {0};
    json_t *keys = json_loads(key_text, 0, NULL), *usable = NULL, *again = NULL;
    enum error_code code = jwt_keys_usable(keys, &usable, &error);
    if (code != ERROR_OK)
        check_error(&error, code);
    else
        CHECK(jwt_keys_usable(usable, &again, &error) == ERROR_OK && json_equal(usable, again),
              "keys are lost");
    code = jwt_verify(token, keys, &wanted, &error);
    if (code != ERROR_OK)
        check_error(&error, code);
    json_decref(again);
    json_decref(usable);
    json_decref(keys);
    return code == ERROR_OK;
}

static void verify_unsigned(const char *keys, char *header)
{
    const char *claims = cut_line(header);
    struct bytes token;
    bytes_init(&token, 0);
    jwt_base64(span_text(header), &token);
    bytes_append_text(&token, ".");
    jwt_base64(span_text(claims), &token);
    bytes_append_text(&token, ".");
    jwt_base64(span_text("neither this sentence nor any other of 64 bytes is a signature.."), &token);
    bytes_append(&token, "", 1);
    CHECK(!verify(keys, (const char *)token.data), "claims that nobody signed are accepted");
    bytes_done(&token);
}

static void read_discovery(const char *text)
{
    struct error error = {0};
    json_t *document = NULL;
    const char *url = NULL;
    enum error_code code = discovery_read(span_text(text), wanted.issuer, &document, &error);
    if (code == ERROR_OK)
        code = discovery_endpoint(document, wanted.issuer, "jwks_uri", &url, &error);
    if (code == ERROR_OK)
        CHECK(strncmp(url, "https://", 8) == 0 && strpbrk(url, " \r\n") == NULL, "%s", url);
    else
        check_error(&error, code);
    json_decref(document);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    struct arena arena;
    if (length == 0)
        return 0;
    arena_init(&arena, SIZE_MAX / 2);
    char *text = arena_text(&arena, (const char *)data + 1, length - 1);
    if (data[0] == 'd') {
        read_discovery(text);
    } else if (data[0] == 'b') {
        const char *state = browser_argument(&arena, text, "state");
        CHECK(state == NULL || (strlen(state) < length && utf8_valid(state, strlen(state))), "no text");
    } else if (data[0] == 'c') {
        verify_unsigned(text, cut_line(text));
    } else {
        (void)verify(text, cut_line(text));
    }
    arena_done(&arena);
    return 0;
}
