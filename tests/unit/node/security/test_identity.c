/* A node's own certificate, over weeks that pass in a moment. */
#include <gnutls/x509.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/crypto/authority_folder.h"
#include "base/crypto/tls.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "node/config.h"
#include "node/security/identity.h"

#define DAY_S 86400u

static uint64_t ahead_s; /* of the machine's clocks, for the whole program */

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library names them __so */
int clock_gettime(clockid_t clock, struct timespec *out)
{
    const int code = (int)syscall(SYS_clock_gettime, clock, out);
    out->tv_sec += (time_t)ahead_s;
    return code;
}

static struct config config_in(const char *folder)
{
    struct config config;
    struct error error = {0};
    char text[512];
    snprintf(text, sizeof text, "name: n1\ndata_dir: %s\nsecurity: on\ntls: {dir: %s}\n", folder, folder);
    assert_int_equal(config_parse("c.yaml", text, strlen(text), &config, &error), ERROR_OK);
    return config;
}

/** When the certificate ends that others are shown now. */
static uint64_t end_of(const struct identity *identity)
{
    char path[64], name[NAME_BYTES_MAX + 1];
    struct bytes text;
    struct error error = {0};
    gnutls_x509_crt_t certificate;
    tls_path(identity_tls(identity), path);
    bytes_init(&text, 0);
    assert_int_equal(file_read(path, &text, &error), ERROR_OK);
    const gnutls_datum_t pem = {text.data, (unsigned)text.length};
    gnutls_x509_crt_init(&certificate);
    assert_int_equal(gnutls_x509_crt_import(certificate, &pem, GNUTLS_X509_FMT_PEM), 0);
    assert_true(authority_name_in(certificate, name));
    assert_string_equal(name, "n1");
    const uint64_t end = (uint64_t)gnutls_x509_crt_get_expiration_time(certificate);
    gnutls_x509_crt_deinit(certificate);
    bytes_done(&text);
    return end;
}

/* Goal: a node that runs for months always shows a certificate with at least ten days left.
 * Method: clocks that are put ahead by 19 and 21 days. */
static void a_certificate_is_renewed_before_its_end(void **state)
{
    char folder[] = "/tmp/autonomy-identity-XXXXXX";
    struct error error = {0};
    struct identity *identity = NULL;
    (void)state;
    assert_non_null(mkdtemp(folder));
    struct config config = config_in(folder);
    assert_int_equal(identity_open(&config, &identity, &error), ERROR_INVALID);
    assert_non_null(strstr(error.message, "autonomyd init"));
    assert_null(identity);

    struct authority *authority = authority_new();
    assert_int_equal(authority_save(authority, folder, false, &error), ERROR_OK);
    authority_free(authority);
    assert_int_equal(identity_open(&config, &identity, &error), ERROR_OK);
    const uint64_t first = end_of(identity);
    ahead_s = 19 * DAY_S;
    identity_turn(identity, NULL);
    assert_int_equal(end_of(identity), first);
    ahead_s = 21 * DAY_S;
    identity_turn(identity, NULL);
    assert_in_range(end_of(identity), first + 21 * DAY_S, first + 21 * DAY_S + 600);
    char before[2 * DIGEST_BYTES + 1],
        after[2 * DIGEST_BYTES + 1]; /* the key stays as long as the data does */
    identity_key(identity, before);
    identity_close(identity);
    assert_int_equal(identity_open(&config, &identity, &error), ERROR_OK);
    identity_key(identity, after);
    assert_string_equal(before, after);
    identity_close(identity);
    config_done(&config);
    assert_int_equal(disk_remove(folder, &error), ERROR_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_certificate_is_renewed_before_its_end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
