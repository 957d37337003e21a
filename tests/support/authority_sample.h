/* An authority of nobody's, for tests and fuzz targets that need the same one each time. */
#pragma once

#include "base/check.h"
#include "base/crypto/authority.h"
#include "base/crypto/tls.h"

static const char sample_key[] = "-----BEGIN PRIVATE KEY-----\n"
                                 "MIGTAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBHkwdwIBAQQgEc1ivR8Qi/NKF5oe\n"
                                 "NvWoR4DTU/cLN6YcZ+PKKuMY3wOgCgYIKoZIzj0DAQehRANCAAS5GqjFdzlgevDk\n"
                                 "g16wNGYXqjQXsNOOSgcUkZoBXuRYn59TDepxhMusgNO/STLZrTV8rmJc1rnNluM3\n"
                                 "bjvpCsbh\n"
                                 "-----END PRIVATE KEY-----\n";
/** Of this authority, until the year 2100. */
#define SAMPLE_INVITATION                                                                                    \
    "join-4102444800-n1-fdcf875acec75a0393de3e72cc0d470a7713f45c68543ecd4b8dde1708e9decc"

static inline struct authority *sample_authority_new(void)
{
    struct authority *authority = NULL;
    struct error error = {0};
    CHECK(authority_read(span_text(sample_key), &authority, &error) == ERROR_OK, "%s", error.message);
    return authority;
}

/** A node that an authority has signed, ready for TLS. @param owner  its key is the authority's sample, if it has
 * none */
static inline struct tls *sample_tls(const struct authority *authority, const struct node_owner *owner)
{
    struct bytes pem;
    struct error error = {0};
    struct tls *tls = NULL;
    struct node_owner whole = *owner;
    if (whole.key.bytes == 0)
        whole.key = span_text(sample_key);
    bytes_init(&pem, 0);
    CHECK(authority_issue(authority, &whole, &pem, &error) == ERROR_OK &&
              tls_open(bytes_span(&pem), &tls, &error) == ERROR_OK,
          "%s", error.message);
    bytes_done(&pem);
    return tls;
}
