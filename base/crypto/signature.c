#include "base/crypto/signature.h"

#include <gnutls/abstract.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto/certificate.h"

#define TEXT_BYTES_MAX 512u

static void message_of(const struct signed_artifact *artifact, struct bytes *out)
{
    bytes_init(out, TEXT_BYTES_MAX);
    bytes_printf(out, "autonomy artifact v1\n%s\n%s\n%s\n", artifact->name, artifact->version,
                 artifact->sha256);
}

static gnutls_datum_t datum(const void *data, size_t bytes)
{
    return (gnutls_datum_t){(void *)(uintptr_t)data, (unsigned)bytes};
}

static void encode(const void *data, size_t bytes, char *out, size_t out_bytes)
{
    const gnutls_datum_t raw = datum(data, bytes);
    gnutls_datum_t text;
    tls_must(gnutls_base64_encode2(&raw, &text), "base64");
    CHECK(text.size < out_bytes, "base64 of %zu bytes", bytes);
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    gnutls_free(text.data);
}

/** @return whether the text stands for exactly so many bytes */
static bool decode(const char *text, uint8_t *out, size_t bytes)
{
    const gnutls_datum_t given = datum(text, strlen(text));
    gnutls_datum_t raw = {0};
    if (gnutls_base64_decode2(&given, &raw) < 0)
        return false;
    const bool fits = raw.size == bytes;
    if (fits)
        memcpy(out, raw.data, bytes);
    gnutls_free(raw.data);
    return fits;
}

void signature_keygen(struct bytes *secret, char public_key[SIGNATURE_KEY_TEXT_BYTES])
{
    gnutls_x509_privkey_t key;
    gnutls_datum_t x = {0}, y = {0}, k = {0};
    tls_must(gnutls_x509_privkey_init(&key), "a key");
    tls_must(gnutls_x509_privkey_generate(key, GNUTLS_PK_EDDSA_ED25519,
                                          (unsigned)GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_ED25519), 0),
             "a key");
    tls_must(gnutls_x509_privkey_export_ecc_raw(key, NULL, &x, &y, &k), "its public half");
    CHECK(x.size == SIGNATURE_KEY_BYTES, "a key of %u bytes", x.size);
    encode(x.data, x.size, public_key, SIGNATURE_KEY_TEXT_BYTES);
    key_write(key, secret);
    gnutls_memset(k.data, 0, k.size);
    gnutls_free(k.data);
    gnutls_free(x.data);
    gnutls_free(y.data);
    key_free(key);
}

enum error_code signature_make(struct span secret, const struct signed_artifact *artifact,
                               char out[SIGNATURE_TEXT_BYTES], struct error *error)
{
    const gnutls_datum_t pem = datum(secret.data, secret.bytes);
    gnutls_datum_t made = {0};
    gnutls_privkey_t key;
    struct bytes text;
    tls_must(gnutls_privkey_init(&key), "a key");
    if (gnutls_privkey_import_x509_raw(key, &pem, GNUTLS_X509_FMT_PEM, NULL, 0) < 0 ||
        gnutls_privkey_get_pk_algorithm(key, NULL) != GNUTLS_PK_EDDSA_ED25519) {
        gnutls_privkey_deinit(key);
        return error_set(error, ERROR_INVALID,
                         "this is no key for artifacts; `autonomy artifact keygen FILE` makes one");
    }
    message_of(artifact, &text);
    CHECK(!text.overflow, "name, version and digest have bounds");
    const gnutls_datum_t message = datum(text.data, text.length);
    tls_must(gnutls_privkey_sign_data2(key, GNUTLS_SIGN_EDDSA_ED25519, 0, &message, &made), "a signature");
    encode(made.data, made.size, out, SIGNATURE_TEXT_BYTES);
    gnutls_free(made.data);
    bytes_done(&text);
    gnutls_privkey_deinit(key);
    return ERROR_OK;
}

bool signature_key_valid(const char *public_key)
{
    uint8_t raw[SIGNATURE_KEY_BYTES];
    return decode(public_key, raw, sizeof raw);
}

bool signature_holds(const char *public_key, const struct signed_artifact *artifact, const char *signature)
{
    uint8_t raw_key[SIGNATURE_KEY_BYTES], raw[SIGNATURE_BYTES];
    gnutls_pubkey_t key;
    struct bytes text;
    if (!decode(public_key, raw_key, sizeof raw_key) || !decode(signature, raw, sizeof raw))
        return false;
    const gnutls_datum_t x = datum(raw_key, sizeof raw_key), shown = datum(raw, sizeof raw);
    tls_must(gnutls_pubkey_init(&key), "a key");
    message_of(artifact, &text);
    const gnutls_datum_t message = datum(text.data, text.length);
    const bool holds = !text.overflow &&
                       gnutls_pubkey_import_ecc_raw(key, GNUTLS_ECC_CURVE_ED25519, &x, NULL) >= 0 &&
                       gnutls_pubkey_verify_data2(key, GNUTLS_SIGN_EDDSA_ED25519, 0, &message, &shown) >= 0;
    bytes_done(&text);
    gnutls_pubkey_deinit(key);
    return holds;
}
