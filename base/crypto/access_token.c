#include "base/crypto/access_token.h"

#include <string.h>

#include "base/disk/file.h"
#include "base/hash.h"

void access_token_make(char out[ACCESS_TOKEN_BYTES])
{
    uint8_t secret[DIGEST_BYTES];
    random_bytes(secret, sizeof secret);
    memcpy(out, CREDENTIAL_TOKEN_START, sizeof CREDENTIAL_TOKEN_START);
    hex_encode(secret, sizeof secret, out + strlen(CREDENTIAL_TOKEN_START));
    explicit_bzero(secret, sizeof secret);
}

void access_token_split(char *text, struct access_token *out)
{
    static const char blanks[] = " \t\r\n";
    char *rest = NULL;
    out->text = strtok_r(text, blanks, &rest);
    out->pin = out->text ? strtok_r(NULL, blanks, &rest) : NULL;
    out->url = out->pin ? strtok_r(NULL, blanks, &rest) : NULL;
}

enum error_code access_token_read(const char *path, struct bytes *content, struct access_token *out,
                                  struct error *error)
{
    const enum error_code code = file_read(path, content, error);
    if (code == ERROR_OK) {
        bytes_append(content, "", 1);
        access_token_split((char *)content->data, out);
    }
    return code;
}
