/* Goal: a JWT is accepted only if a sound key of its issuer signed it, for us, and now.
 * Method: a table of tokens, signed here with fresh keys, each with one fault and the refusal that it must get. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/crypto/jwt.h"
#include "base/crypto/jwt_discovery.h"
#include "base/hash.h"

enum key { RSA, WEAK, P256, P384, ED, KEY_COUNT };
static gnutls_privkey_t private_keys[KEY_COUNT];
static json_t *keys;
static struct arena arena;
static const struct jwt_wanted wanted = {
    .issuer = "https://i", .audience = "a", .now_s = 9000, .age_max_s = 600};

static const char *encode(struct span data)
{
    struct bytes text;
    bytes_init(&text, 0);
    jwt_base64(data, &text);
    const char *kept = arena_text(&arena, text.length ? (const char *)text.data : "", text.length);
    bytes_done(&text);
    return kept;
}

static const char *encode_and_free(gnutls_datum_t data)
{
    const char *text = encode(span_of(data.data, data.size));
    gnutls_free(data.data);
    return text;
}

static json_t *add_key(enum key which, const char *id)
{
    static const char *const curves[KEY_COUNT] = {[P256] = "P-256", [P384] = "P-384", [ED] = "Ed25519"};
    gnutls_datum_t a = {0}, b = {0};
    const bool rsa = curves[which] == NULL;
    assert_int_equal(rsa ? gnutls_privkey_export_rsa_raw2(private_keys[which], &a, &b, NULL, NULL, NULL, NULL,
                                                          NULL, NULL, GNUTLS_EXPORT_FLAG_NO_LZ)
                         : gnutls_privkey_export_ecc_raw2(private_keys[which], NULL, &a,
                                                          which == ED ? NULL : &b, NULL,
                                                          GNUTLS_EXPORT_FLAG_NO_LZ),
                     0);
    json_t *key = json_pack("{s:s, s:s, s:s*, s:s, s:s}", "kid", id, "kty",
                            rsa           ? "RSA"
                            : which == ED ? "OKP"
                                          : "EC",
                            "crv", curves[which], rsa ? "n" : "x", encode_and_free(a), rsa ? "e" : "y",
                            encode_and_free(b));
    json_array_append_new(json_object_get(keys, "keys"), key);
    return key;
}

static int set_up(void **state)
{
    static const struct {
        gnutls_pk_algorithm_t kind;
        unsigned bits;
    } kinds[KEY_COUNT] = {{GNUTLS_PK_RSA, 2048},
                          {GNUTLS_PK_RSA, 1024},
                          {GNUTLS_PK_ECDSA, 256},
                          {GNUTLS_PK_ECDSA, 384},
                          {GNUTLS_PK_EDDSA_ED25519, 256}};
    static const char *const ids[KEY_COUNT] = {"rsa", "weak", "p256", "p384", "ed"};
    (void)state;
    arena_init(&arena, 1u << 20);
    keys = json_pack("{s:[]}", "keys");
    for (enum key i = 0; i < KEY_COUNT; i++) {
        assert_int_equal(gnutls_privkey_init(&private_keys[i]), 0);
        assert_int_equal(gnutls_privkey_generate(private_keys[i], kinds[i].kind, kinds[i].bits, 0), 0);
        add_key(i, ids[i]);
    }
    json_object_set_new(add_key(RSA, "enc"), "use", json_string("enc"));
    json_object_set_new(add_key(RSA, "pss"), "alg", json_string("PS256"));
    json_object_set_new(add_key(RSA, "one"), "e", json_string("AQ"));
    json_object_set_new(add_key(P256, "off"), "y",
                        json_string("AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE"));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (enum key i = 0; i < KEY_COUNT; i++)
        gnutls_privkey_deinit(private_keys[i]);
    json_decref(keys);
    arena_done(&arena);
    return 0;
}

enum signer { RS256, RS384, RS512, PS256, ES256, ES384, EDDSA, BY_WEAK, AS_DER, ZEROS, HMAC, UNSIGNED };
static const struct {
    enum key key;
    gnutls_sign_algorithm_t sign;
    size_t number_bytes;
} signers[] = {[RS256] = {RSA, GNUTLS_SIGN_RSA_SHA256, 0},     [RS384] = {RSA, GNUTLS_SIGN_RSA_SHA384, 0},
               [RS512] = {RSA, GNUTLS_SIGN_RSA_SHA512, 0},     [PS256] = {RSA, GNUTLS_SIGN_RSA_PSS_SHA256, 0},
               [ES256] = {P256, GNUTLS_SIGN_ECDSA_SHA256, 32}, [ES384] = {P384, GNUTLS_SIGN_ECDSA_SHA384, 48},
               [EDDSA] = {ED, GNUTLS_SIGN_EDDSA_ED25519, 0},   [BY_WEAK] = {WEAK, GNUTLS_SIGN_RSA_SHA256, 0},
               [AS_DER] = {P256, GNUTLS_SIGN_ECDSA_SHA256, 0}};

static const char *signature_of(enum signer signer, char *text)
{
    uint8_t raw[96] = {0};
    gnutls_datum_t signature, numbers[2];
    if (signer == HMAC) {
        const char *secret =
            json_string_value(json_object_get(json_array_get(json_object_get(keys, "keys"), RSA), "n"));
        hash_keyed(secret, strlen(secret), text, strlen(text), raw);
    }
    if (signer > AS_DER)
        return encode(span_of(raw, signer == ZEROS ? 64 : signer == HMAC ? DIGEST_BYTES : 0));
    const gnutls_datum_t data = {(unsigned char *)text, (unsigned)strlen(text)};
    const size_t half = signers[signer].number_bytes;
    assert_int_equal(gnutls_privkey_sign_data2(private_keys[signers[signer].key], signers[signer].sign, 0,
                                               &data, &signature),
                     0);
    if (half == 0)
        return encode_and_free(signature);
    assert_int_equal(gnutls_decode_rs_value(&signature, &numbers[0], &numbers[1]), 0);
    for (size_t i = 0; i < 2; i++) {
        const size_t length = numbers[i].size < half ? numbers[i].size : half;
        memcpy(raw + (i + 1) * half - length, numbers[i].data + numbers[i].size - length, length);
        gnutls_free(numbers[i].data);
    }
    gnutls_free(signature.data);
    return encode(span_of(raw, 2 * half));
}

/** @param json  with ' for " */
static const char *encode_json(const char *json)
{
    char *text = arena_text(&arena, json, strlen(json));
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    return encode(span_text(text));
}

static const char *make_token(const char *header, const char *claims, enum signer signer)
{
    char *text = arena_printf(&arena, "%s.%s", encode_json(header), encode_json(claims));
    return arena_printf(&arena, "%s.%s", text, signature_of(signer, text));
}

/** @param refusal  a part of it; NULL: the token is good */
static void expect(const char *token, const char *refusal)
{
    struct error error = {0};
    const enum error_code code = jwt_verify(token, keys, &wanted, &error);
    if (refusal == NULL ? code != ERROR_OK : code == ERROR_OK || strstr(error.message, refusal) == NULL)
        fail_msg("%.300s: wanted %s, got \"%s\"", token, refusal ? refusal : "success", error.message);
    const bool blames_keys = refusal != NULL && (strstr(refusal, "signature") || strstr(refusal, "key"));
    assert_int_equal(code == ERROR_NOT_FOUND, blames_keys);
}

#define HEADER(alg, kid) "{'alg':'" alg "','kid':'" kid "'}"
#define TIMES(times)     "{'iss':'https://i','aud':'a'," times "}"
#define GOOD_HEADER      HEADER("RS256", "rsa")
#define GOOD_CLAIMS      TIMES("'iat':9000,'exp':9300")

static void only_sound_signatures_count(void **state)
{
    static const struct {
        const char *header;
        enum signer signer;
        const char *refusal;
    } rows[] = {
        {GOOD_HEADER, RS256, NULL},
        {HEADER("RS384", "rsa"), RS384, NULL},
        {HEADER("RS512", "rsa"), RS512, NULL},
        {HEADER("PS256", "pss"), PS256, NULL},
        {HEADER("ES256", "p256"), ES256, NULL},
        {HEADER("ES384", "p384"), ES384, NULL},
        {HEADER("EdDSA", "ed"), EDDSA, NULL},
        {HEADER("none", "rsa"), UNSIGNED, "isn't a signed JWT"},
        {HEADER("none", "rsa"), RS256, "isn't accepted"},
        {HEADER("HS256", "rsa"), HMAC, "isn't accepted"},
        {"{'kid':'rsa'}", RS256, "isn't accepted"},
        {GOOD_HEADER, UNSIGNED, "isn't a signed JWT"},
        {GOOD_HEADER, PS256, "signature is wrong"},
        {HEADER("ES256", "p256"), AS_DER, "signature is wrong"},
        {HEADER("ES256", "p256"), ZEROS, "signature is wrong"},
        {HEADER("EdDSA", "ed"), ZEROS, "signature is wrong"},
        {HEADER("ES256", "off"), ES256, "signature is wrong"},
        {HEADER("RS256", "weak"), BY_WEAK, "signature is wrong"},
        {HEADER("RS256", "p256"), RS256, "no RS256 key"},
        {HEADER("ES256", "p384"), ES256, "no ES256 key"},
        {HEADER("RS256", "enc"), RS256, "no RS256 key"},
        {HEADER("RS256", "pss"), RS256, "no RS256 key"},
        {HEADER("RS256", "new"), RS256, "no RS256 key \"new\""},
        {"{'alg':'RS256'}", RS256, "no RS256 key"},
        {"{'alg':'RS256','kid':'rsa','crit':['x'],'x':1}", RS256, "crit"},
        {"{'alg':'none','alg':'RS256','kid':'rsa'}", RS256, "isn't a signed JWT"},
        {"[]", RS256, "isn't a signed JWT"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        expect(make_token(rows[i].header, GOOD_CLAIMS, rows[i].signer), rows[i].refusal);
}

static void claims_must_be_for_us_and_now(void **state)
{
    static const char *const rows[][2] = {
        {"{'iss':'https://i','aud':[1,'b','a'],'iat':9000,'exp':9300}", NULL},
        {TIMES("'iat':8900,'exp':8940.5"), NULL},
        {TIMES("'iat':8900,'exp':8940"), "expired 60 s ago"},
        {TIMES("'iat':9060,'nbf':9060,'exp':1e300"), NULL},
        {TIMES("'iat':9061,'exp':9300"), "isn't valid yet"},
        {TIMES("'iat':9000,'nbf':9061,'exp':9300"), "isn't valid yet"},
        {TIMES("'iat':8340,'exp':9300"), NULL},
        {TIMES("'iat':8339,'exp':9300"), "older than 10 minutes"},
        {TIMES("'iat':9000,'exp':-1e300"), "expired"},
        {TIMES("'iat':9000"), "as numbers"},
        {TIMES("'exp':9300"), "as numbers"},
        {TIMES("'iat':9000,'exp':'9300'"), "as numbers"},
        {TIMES("'iat':9000,'exp':9300,'nbf':'9999'"), "as numbers"},
        {"{'iss':'https://i/','aud':'a','iat':9000,'exp':9300}", "isn't from"},
        {"{'iss':'https://i','aud':'aa','iat':9000,'exp':9300}", "audience"},
        {"{'iss':'https://i','aud':[],'iat':9000,'exp':9300}", "audience"},
        {"{'iss':'https://i','aud':'a\\u0000b','iat':9000,'exp':9300}", "isn't a signed JWT"},
        {TIMES("'iat':9000,'exp':9300,'sub':'root','sub':'ann'"), "isn't a signed JWT"},
        {"[1]", "isn't a signed JWT"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        expect(make_token(GOOD_HEADER, rows[i][0], RS256), rows[i][1]);
}

static void tampering_is_refused(void **state)
{
    const char *good = make_token(GOOD_HEADER, GOOD_CLAIMS, RS256);
    char *own = json_dumps(json_array_get(json_object_get(keys, "keys"), RSA), JSON_COMPACT);
    const char *with_own_key = arena_printf(&arena, "{'alg':'RS256','kid':'x','jwk':%s}", own);
    free(own);
    (void)state;
    expect(make_token(with_own_key, GOOD_CLAIMS, RS256), "no RS256 key");
    expect(arena_printf(&arena, "%s.%s%s", encode_json(GOOD_HEADER),
                        encode_json(TIMES("'iat':9000,'exp':9999")), strrchr(good, '.')),
           "signature is wrong");
    expect(arena_printf(&arena, "%s=", good), "signature is wrong");
    expect(arena_printf(&arena, "%s.x", good), "isn't a signed JWT");
    expect(make_token(GOOD_HEADER, arena_printf(&arena, "%s%*s", GOOD_CLAIMS, (int)JWT_BYTES_MAX * 3 / 4, ""),
                      RS256),
           "isn't a signed JWT");
    expect("", "isn't a signed JWT");
    expect("..", "isn't a signed JWT");
}

static void only_public_keys_for_signatures_are_kept(void **state)
{
    struct error error = {0};
    json_t *usable = NULL, *none = NULL;
    const char *ids = "";
    (void)state;
    assert_int_equal(jwt_keys_usable(keys, &usable, &error), ERROR_OK);
    json_t *kept = json_object_get(usable, "keys");
    for (size_t i = 0; i < json_array_size(kept); i++)
        ids = arena_printf(&arena, "%s %s", ids,
                           json_string_value(json_object_get(json_array_get(kept, i), "kid")));
    assert_string_equal(ids, " rsa p256 p384 ed pss");
    while (json_array_size(kept) > 1)
        json_array_remove(kept, 1);
    assert_int_equal(jwt_verify(make_token("{'alg':'RS256'}", GOOD_CLAIMS, RS256), usable, &wanted, &error),
                     ERROR_OK);
    json_array_append_new(kept, json_pack("{s:s, s:s}", "kty", "oct", "k", "AAAA"));
    assert_int_equal(jwt_keys_usable(usable, &none, &error), ERROR_INVALID);
    json_array_clear(kept);
    assert_int_equal(jwt_keys_usable(usable, &none, &error), ERROR_INVALID);
    json_decref(usable);
}

static void endpoints_need_tls_unless_the_issuer_is_local(void **state)
{
    static const struct {
        const char *issuer, *url;
        enum error_code code;
    } rows[] = {{"https://i", "https://keys.example:8443/k?app=1", ERROR_OK},
                {"http://127.0.0.1:1", "http://127.0.0.1:2/k", ERROR_OK},
                {"https://i", "http://127.0.0.1:2/k", ERROR_INVALID},
                {"https://i", "http://i/k", ERROR_INVALID},
                {"https://i", "https://user@i/k", ERROR_INVALID},
                {"https://i", "https://i/k\r\nx", ERROR_INVALID},
                {"https://i", "file:///k", ERROR_INVALID},
                {"http://127.0.0.1:1", "http://127.0.0.1:2@i/k", ERROR_INVALID},
                {"https://i", NULL, ERROR_NOT_FOUND}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        json_t *document = json_pack("{s:s*}", "jwks_uri", rows[i].url);
        const char *url = NULL;
        assert_int_equal(discovery_endpoint(document, rows[i].issuer, "jwks_uri", &url, NULL), rows[i].code);
        json_decref(document);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_sound_signatures_count),
        cmocka_unit_test(claims_must_be_for_us_and_now),
        cmocka_unit_test(tampering_is_refused),
        cmocka_unit_test(only_public_keys_for_signatures_are_kept),
        cmocka_unit_test(endpoints_need_tls_unless_the_issuer_is_local),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
