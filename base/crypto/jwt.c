#include "base/crypto/jwt.h"

#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"

/* Fuzzed by: jwt */

#define RSA_BITS_MIN  2048u
#define RSA_BITS_MAX  8192u /* strangers can make a node check signatures */
#define KEYS_READ_MAX 256u  /* of one set */

/* "none" proves nothing, and with an HMAC the public key would be the secret. */
static const struct algorithm {
    const char *name, *key_type, *curve_name;
    gnutls_sign_algorithm_t sign;
    gnutls_ecc_curve_t curve;
    unsigned number_bytes; /* of each of the two numbers of an ECDSA signature */
} algorithms[] = {
    {"RS256", "RSA", "", GNUTLS_SIGN_RSA_SHA256, GNUTLS_ECC_CURVE_INVALID, 0},
    {"RS384", "RSA", "", GNUTLS_SIGN_RSA_SHA384, GNUTLS_ECC_CURVE_INVALID, 0},
    {"RS512", "RSA", "", GNUTLS_SIGN_RSA_SHA512, GNUTLS_ECC_CURVE_INVALID, 0},
    {"PS256", "RSA", "", GNUTLS_SIGN_RSA_PSS_SHA256, GNUTLS_ECC_CURVE_INVALID, 0},
    {"ES256", "EC", "P-256", GNUTLS_SIGN_ECDSA_SHA256, GNUTLS_ECC_CURVE_SECP256R1, 32},
    {"ES384", "EC", "P-384", GNUTLS_SIGN_ECDSA_SHA384, GNUTLS_ECC_CURVE_SECP384R1, 48},
    {"EdDSA", "OKP", "Ed25519", GNUTLS_SIGN_EDDSA_ED25519, GNUTLS_ECC_CURVE_ED25519, 0},
};
#define ALGORITHM_COUNT (sizeof algorithms / sizeof algorithms[0])

/* --- base64url --- */

void jwt_base64(struct span data, struct bytes *out)
{
    const gnutls_datum_t raw = {(unsigned char *)(uintptr_t)data.data, (unsigned)data.bytes};
    gnutls_datum_t text = {0};
    CHECK(data.bytes == 0 || gnutls_base64_encode2(&raw, &text) == 0, "base64 needs only memory");
    for (unsigned i = 0; i < text.size && text.data[i] != '='; i++)
        bytes_append(out, text.data[i] == '+' ? "-" : text.data[i] == '/' ? "_" : (char *)text.data + i, 1);
    gnutls_free(text.data);
}

/** Reads up to the next dot, or the end. @param out  for gnutls_free() */
static bool decode_base64(const char *text, gnutls_datum_t *out)
{
    const size_t length = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_");
    if (length == 0 || length > JWT_BYTES_MAX || length % 4 == 1 || length != strcspn(text, "."))
        return false;
    const gnutls_datum_t padded = {memory_new(length + 3), (unsigned)(length + 3) / 4 * 4};
    memset(padded.data, '=', padded.size);
    for (size_t i = 0; i < length; i++)
        padded.data[i] = (unsigned char)(text[i] == '-' ? '+' : text[i] == '_' ? '/' : text[i]);
    gnutls_datum_t decoded = {0};
    const bool good = gnutls_base64_decode2(&padded, &decoded) == 0;
    free(padded.data);
    if (good)
        *out = decoded;
    return good;
}

static json_t *decode_object(const char *text)
{
    gnutls_datum_t data = {0};
    struct error error = {0};
    json_t *json = NULL;
    const bool parsed =
        decode_base64(text, &data) && json_parse(span_of(data.data, data.size), &json, &error) == ERROR_OK;
    gnutls_free(data.data);
    if (parsed && json_is_object(json))
        return json;
    json_decref(json);
    return NULL;
}

/* --- keys --- */

static bool key_fits(const json_t *key, const struct algorithm *algorithm)
{
    const char *use = json_member_text(key, "use"), *only = json_member_text(key, "alg");
    return strcmp(json_member_text(key, "kty"), algorithm->key_type) == 0 &&
           strcmp(json_member_text(key, "crv"), algorithm->curve_name) == 0 &&
           (use[0] == '\0' || strcmp(use, "sig") == 0) &&
           (only[0] == '\0' || strcmp(only, algorithm->name) == 0);
}

static bool import_rsa(const json_t *key, gnutls_pubkey_t out)
{
    gnutls_datum_t modulus = {0}, exponent = {0};
    unsigned bits = 0;
    const bool good = decode_base64(json_member_text(key, "n"), &modulus) &&
                      decode_base64(json_member_text(key, "e"), &exponent) && exponent.size <= 4 &&
                      exponent.data[0] != 0 &&
                      (exponent.size > 1 || exponent.data[0] > 1) && /* with 1, anybody can sign */
                      gnutls_pubkey_import_rsa_raw(out, &modulus, &exponent) == 0 &&
                      gnutls_pubkey_get_pk_algorithm(out, &bits) == GNUTLS_PK_RSA;
    gnutls_free(modulus.data);
    gnutls_free(exponent.data);
    return good && bits >= RSA_BITS_MIN && bits <= RSA_BITS_MAX;
}

/* The import accepts a point that isn't on the curve; only the check after it refuses one. */
static bool import_point(const json_t *key, const struct algorithm *algorithm, gnutls_pubkey_t out)
{
    gnutls_datum_t x = {0}, y = {0};
    const bool has_y = algorithm->number_bytes > 0;
    const bool good = decode_base64(json_member_text(key, "x"), &x) &&
                      (!has_y || decode_base64(json_member_text(key, "y"), &y)) &&
                      gnutls_pubkey_import_ecc_raw(out, algorithm->curve, &x, has_y ? &y : NULL) == 0 &&
                      gnutls_pubkey_verify_params(out) == 0;
    gnutls_free(x.data);
    gnutls_free(y.data);
    return good;
}

/** @return NULL: it is damaged or weak */
static gnutls_pubkey_t import_key(const json_t *key, const struct algorithm *algorithm)
{
    gnutls_pubkey_t imported = NULL;
    CHECK(gnutls_pubkey_init(&imported) == 0, "a key needs only memory");
    if (algorithm->curve == GNUTLS_ECC_CURVE_INVALID ? import_rsa(key, imported)
                                                     : import_point(key, algorithm, imported))
        return imported;
    gnutls_pubkey_deinit(imported);
    return NULL;
}

static bool key_is_usable(const json_t *key)
{
    for (size_t i = 0; i < ALGORITHM_COUNT; i++) {
        if (!key_fits(key, &algorithms[i]))
            continue;
        gnutls_pubkey_t imported = import_key(key, &algorithms[i]);
        if (imported == NULL)
            return false;
        gnutls_pubkey_deinit(imported);
        return true;
    }
    return false;
}

static bool key_is_private(const json_t *key)
{
    static const char *const members[] = {"d", "p", "q", "dp", "dq", "qi", "oth", "k"};
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
        if (json_object_get(key, members[i]) != NULL)
            return true;
    return false;
}

static json_t *trim_key(const json_t *key)
{
    static const char *const members[] = {"kty", "kid", "alg", "crv", "n", "e", "x", "y"};
    json_t *trimmed = json_object();
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
        if (json_member_text(key, members[i])[0] != '\0')
            json_object_set_new(trimmed, members[i], json_string(json_member_text(key, members[i])));
    return trimmed;
}

enum error_code jwt_keys_usable(const json_t *keys, json_t **usable, struct error *error)
{
    const json_t *all = json_object_get(keys, "keys");
    bool secret = key_is_private(keys);
    for (size_t i = 0; i < json_array_size(all); i++)
        secret = secret || key_is_private(json_array_get(all, i));
    if (secret)
        return error_set(error, ERROR_INVALID, "the set holds a private key; only public keys belong in it");
    json_t *kept = json_array();
    for (size_t i = 0; i < json_array_size(all) && i < KEYS_READ_MAX && json_array_size(kept) < JWT_KEYS_MAX;
         i++)
        if (key_is_usable(json_array_get(all, i)))
            json_array_append_new(kept, trim_key(json_array_get(all, i)));
    if (json_array_size(kept) > 0) {
        *usable = json_pack("{s:o}", "keys", kept);
        return ERROR_OK;
    }
    json_decref(kept);
    return error_set(
        error, ERROR_INVALID,
        "the set {\"keys\": [...]} has no public key for signatures: RSA of %u to %u bits, P-256, "
        "P-384 or Ed25519",
        RSA_BITS_MIN, RSA_BITS_MAX);
}

/* --- the signature --- */

/** In the form that GnuTLS takes: a JWT has the two numbers of ECDSA side by side, GnuTLS wants DER. */
static bool read_signature(const char *text, const struct algorithm *algorithm, gnutls_datum_t *out)
{
    const unsigned half = algorithm->number_bytes;
    gnutls_datum_t raw = {0};
    if (half == 0)
        return decode_base64(text, out);
    bool good = decode_base64(text, &raw) && raw.size == 2 * half;
    if (good) {
        const gnutls_datum_t r = {raw.data, half}, s = {raw.data + half, half};
        good = gnutls_encode_rs_value(out, &r, &s) == 0;
    }
    gnutls_free(raw.data);
    return good;
}

static bool is_signed_by(const char *token, const json_t *key, const struct algorithm *algorithm)
{
    const char *last_dot = strrchr(token, '.');
    const gnutls_datum_t text = {(unsigned char *)(uintptr_t)token, (unsigned)(last_dot - token)};
    gnutls_datum_t signature = {0};
    gnutls_pubkey_t imported = import_key(key, algorithm);
    if (imported == NULL)
        return false;
    const bool good = read_signature(last_dot + 1, algorithm, &signature) &&
                      gnutls_pubkey_verify_data2(imported, algorithm->sign, 0, &text, &signature) >= 0;
    gnutls_free(signature.data);
    gnutls_pubkey_deinit(imported);
    return good;
}

static enum error_code check_signature(const char *token, const json_t *header, const json_t *keys,
                                       struct error *error)
{
    const json_t *all = json_object_get(keys, "keys");
    const char *id = json_member_text(header, "kid");
    const struct algorithm *algorithm = NULL;
    uint32_t tried = 0;
    for (size_t i = 0; i < ALGORITHM_COUNT; i++)
        if (strcmp(json_member_text(header, "alg"), algorithms[i].name) == 0)
            algorithm = &algorithms[i];
    if (algorithm == NULL)
        return error_set(error, ERROR_INVALID, "the JWT's algorithm \"%.20s\" isn't accepted",
                         json_member_text(header, "alg"));
    if (json_object_get(header, "crit") != NULL)
        return error_set(error, ERROR_INVALID, "the JWT needs an extension (crit) that isn't supported");
    const bool only_key = id[0] == '\0' && json_array_size(all) == 1; /* needs no name */
    for (size_t i = 0; i < json_array_size(all) && tried < JWT_KEYS_MAX; i++) {
        const json_t *key = json_array_get(all, i);
        if (!key_fits(key, algorithm) || (!only_key && strcmp(json_member_text(key, "kid"), id) != 0))
            continue;
        if (is_signed_by(token, key, algorithm))
            return ERROR_OK;
        tried++;
    }
    if (tried > 0) /* some issuers give a new key the name of an old one */
        return error_set(error, ERROR_NOT_FOUND, "the JWT's signature is wrong");
    return error_set(error, ERROR_NOT_FOUND, "the JWT's issuer has no %s key \"%.64s\"", algorithm->name, id);
}

/* --- the claims --- */

bool jwt_is_for(const json_t *claims, const char *audience)
{
    const json_t *given = json_object_get(claims, "aud");
    for (size_t i = 0; i < json_array_size(given); i++) {
        const char *one = json_string_value(json_array_get(given, i));
        if (one != NULL && strcmp(one, audience) == 0)
            return true;
    }
    return json_is_string(given) && strcmp(json_string_value(given), audience) == 0;
}

/* As doubles: a time may have a fraction, and be of any size. */
static enum error_code check_times(const json_t *claims, const struct jwt_wanted *wanted, struct error *error)
{
    const json_t *issued = json_object_get(claims, "iat"), *begins = json_object_get(claims, "nbf"),
                 *ends = json_object_get(claims, "exp");
    const double now = (double)wanted->now_s;
    if (!json_is_number(issued) || !json_is_number(ends) || (begins != NULL && !json_is_number(begins)))
        return error_set(error, ERROR_INVALID,
                         "the JWT must give its times as numbers, at least iat and exp");
    if (now - json_number_value(ends) >= JWT_SKEW_S)
        return error_set(error, ERROR_INVALID, "the JWT expired %.0f s ago", now - json_number_value(ends));
    if (json_number_value(issued) - now > JWT_SKEW_S || json_number_value(begins) - now > JWT_SKEW_S)
        return error_set(error, ERROR_INVALID,
                         "the JWT isn't valid yet: compare the clocks of this node and of the issuer");
    if (wanted->age_max_s > 0 && now - json_number_value(issued) > (double)wanted->age_max_s + JWT_SKEW_S)
        return error_set(error, ERROR_INVALID, "the JWT is older than %llu minutes: log in again",
                         (unsigned long long)wanted->age_max_s / 60);
    return ERROR_OK;
}

static enum error_code check_claims(const json_t *claims, const struct jwt_wanted *wanted,
                                    struct error *error)
{
    if (strcmp(json_member_text(claims, "iss"), wanted->issuer) != 0)
        return error_set(error, ERROR_INVALID, "the JWT isn't from %s", wanted->issuer);
    if (!jwt_is_for(claims, wanted->audience))
        return error_set(error, ERROR_INVALID, "the JWT's audience isn't %s", wanted->audience);
    return check_times(claims, wanted, error);
}

static enum error_code refuse_form(struct error *error)
{
    return error_set(error, ERROR_INVALID, "this isn't a signed JWT of at most %u bytes", JWT_BYTES_MAX);
}

enum error_code jwt_peek(const char *token, json_t **claims, struct error *error)
{
    const char *first = strchr(token, '.'), *second = first != NULL ? strchr(first + 1, '.') : NULL;
    if (second == NULL || second != strrchr(token, '.') || second[1] == '\0' || strlen(token) > JWT_BYTES_MAX)
        return refuse_form(error);
    json_t *object = decode_object(first + 1);
    if (object == NULL)
        return refuse_form(error);
    *claims = object;
    return ERROR_OK;
}

enum error_code jwt_verify(const char *token, const json_t *keys, const struct jwt_wanted *wanted,
                           struct error *error)
{
    json_t *claims = NULL;
    enum error_code code = jwt_peek(token, &claims, error);
    if (code != ERROR_OK)
        return code;
    json_t *header = decode_object(token);
    /* The claims first: that is cheaper, and an expired token is no reason to look for new keys. */
    code = header != NULL ? check_claims(claims, wanted, error) : refuse_form(error);
    if (code == ERROR_OK)
        code = check_signature(token, header, keys, error);
    json_decref(header);
    json_decref(claims);
    return code;
}
