/* What strangers send where encryption is on, and files that somebody may have touched: refused with a sentence,
 * never believed.
 *   s...  to a node that waits for a handshake
 *   p...  as the file of an authority
 *   t...  as an invitation */
#include <string.h>

#include "base/crypto/authority.h"
#include "base/crypto/tls.h"
#include "fuzz/fuzz.h"
#include "support/authority_sample.h"

static struct authority *sample(void)
{
    static struct authority *authority;
    if (!authority)
        authority = sample_authority_new();
    return authority;
}

static struct tls *node(void)
{
    static struct tls *tls;
    const struct node_owner owner = {
        .name = "n1", .hosts = {"127.0.0.1"}, .now_s = 1800000000, .valid_s = 1000};
    if (!tls)
        tls = sample_tls(sample(), &owner);
    return tls;
}

static void check_session(struct span received)
{
    struct tls_session *session = tls_session_new(node(), true);
    struct bytes said;
    struct error error = {0};
    bytes_init(&said, 0);
    const enum error_code code = tls_session_take(session, received, &said, &error);
    CHECK(!tls_session_is_open(session) && said.length == 0,
          "somebody was believed who can't have a certificate");
    if (code != ERROR_OK)
        check_error(&error, code);
    else if (tls_session_out(session)->length > 0)
        fuzz_reached("hello answered");
    bytes_done(&said);
    tls_session_free(session);
}

static void check_pem(struct span pem)
{
    struct authority *authority = NULL;
    struct error error = {0};
    enum error_code code = authority_read(pem, &authority, &error);
    if (code != ERROR_OK)
        check_error(&error, code);
    else
        fuzz_reached("authority read");
    authority_free(authority);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    if (length < 1 || length > 32768)
        return 0;
    const struct span rest = span_of(data + 1, length - 1);
    if (data[0] == 's') {
        check_session(rest);
    } else if (data[0] == 'p') {
        check_pem(rest);
    } else if (data[0] == 't' && length < 256) {
        char token[256] = "";
        char holder[AUTHORITY_PERMIT_BYTES];
        struct error error = {0};
        memcpy(token, rest.data, rest.bytes);
        const enum error_code code =
            authority_admit(sample(), PERMIT_JOIN, token, 1800000000, holder, &error);
        if (code != ERROR_OK)
            check_error(&error, code);
        else
            CHECK(strcmp(token, SAMPLE_INVITATION) == 0, "another invitation than ours was admitted: %s",
                  token);
    }
    return 0;
}
