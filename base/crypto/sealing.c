#include "base/crypto/sealing.h"

#include <gnutls/crypto.h>
#include <string.h>

#include "base/crypto/authority.h"
#include "base/crypto/certificate.h"
#include "base/hash.h"
#include "base/revision.h"

#define ID_BYTES    8u
#define NONCE_BYTES 16u
#define TAG_BYTES   16u
#define HEAD_BYTES  (ID_BYTES + NONCE_BYTES)
#define KEYS_MAX    256u
#define FORMAT      1u /* it also keeps the plain text from being empty */
#define OLDER_KEYS  "older keys"
_Static_assert(HEAD_BYTES + 1 + TAG_BYTES == SEALED_EXTRA_BYTES, "the limits of a revision count on this");

struct data_key {
    uint8_t id[ID_BYTES], secret[AUTHORITY_DERIVED_BYTES];
};
_Static_assert(KEYS_MAX * sizeof(struct data_key) + SEALED_EXTRA_BYTES <= SEALING_KEYS_BYTES_MAX, "they fit");

static struct data_key derive_key(const struct authority *authority)
{
    struct data_key key;
    uint8_t digest[DIGEST_BYTES];
    authority_derive(authority, "settings", key.secret);
    hash_once(key.secret, sizeof key.secret, digest);
    memcpy(key.id, digest, ID_BYTES);
    return key;
}

static gnutls_aead_cipher_hd_t open_cipher(const struct data_key *key)
{
    gnutls_aead_cipher_hd_t cipher;
    const gnutls_datum_t secret = {(unsigned char *)(uintptr_t)key->secret, sizeof key->secret};
    tls_must(gnutls_aead_cipher_init(&cipher, GNUTLS_CIPHER_AES_256_SIV, &secret), "a cipher");
    return cipher;
}

static struct span seal_with(const struct data_key *key, const char *binding, const char *seed,
                             struct span value, struct arena *arena)
{
    uint8_t digest[DIGEST_BYTES], *sealed = arena_new(arena, value.bytes + SEALED_EXTRA_BYTES);
    size_t bytes = value.bytes + 1 + TAG_BYTES;
    struct bytes plain;
    bytes_init(&plain, 0);
    bytes_append(&plain, &(uint8_t){FORMAT}, 1);
    bytes_append(&plain, value.data, value.bytes);
    hash_once(seed, strlen(seed), digest);
    memcpy(sealed, key->id, ID_BYTES);
    memcpy(sealed + ID_BYTES, digest, NONCE_BYTES);
    gnutls_aead_cipher_hd_t cipher = open_cipher(key);
    tls_must(gnutls_aead_cipher_encrypt(cipher, digest, NONCE_BYTES, binding, strlen(binding), TAG_BYTES,
                                        plain.data, plain.length, sealed + HEAD_BYTES, &bytes),
             "an encryption");
    gnutls_aead_cipher_deinit(cipher);
    bytes_forget(&plain);
    return span_of(sealed, HEAD_BYTES + bytes);
}

/* @return with a NUL behind it; without data if this key doesn't open it */
static struct span open_with(const struct data_key *key, const char *binding, struct span sealed,
                             struct arena *arena)
{
    const uint8_t *head = sealed.data;
    if (sealed.bytes < SEALED_EXTRA_BYTES || memcmp(head, key->id, ID_BYTES) != 0)
        return (struct span){0};
    size_t bytes = sealed.bytes - HEAD_BYTES;
    uint8_t *plain = arena_new(arena, bytes);
    gnutls_aead_cipher_hd_t cipher = open_cipher(key);
    const int code =
        gnutls_aead_cipher_decrypt(cipher, head + ID_BYTES, NONCE_BYTES, binding, strlen(binding), TAG_BYTES,
                                   head + HEAD_BYTES, sealed.bytes - HEAD_BYTES, plain, &bytes);
    gnutls_aead_cipher_deinit(cipher);
    return code == 0 && plain[0] == FORMAT ? span_of(plain + 1, sealed.bytes - SEALED_EXTRA_BYTES)
                                           : (struct span){0};
}

struct span sealing_seal(const struct authority *authority, const char *binding, const char *request_id,
                         const char *value, struct arena *arena)
{
    const struct data_key key = derive_key(authority);
    return seal_with(&key, binding, request_id, span_text(value), arena);
}

const char *sealing_open(const struct authority *authority, struct span older_keys, const char *binding,
                         struct span sealed, struct arena *arena)
{
    const struct data_key key = derive_key(authority);
    struct span value = open_with(&key, binding, sealed, arena);
    if (value.data != NULL)
        return value.data;
    struct arena keys;
    arena_init(&keys, 4 * SEALING_KEYS_BYTES_MAX);
    const struct span older = open_with(&key, OLDER_KEYS, older_keys, &keys);
    for (size_t i = 0; i < older.bytes / sizeof key && value.data == NULL; i++)
        value = open_with((const struct data_key *)older.data + i, binding, sealed, arena);
    arena_done(&keys);
    return value.data;
}

struct span sealing_hand_over(const struct authority *authority, struct span older_keys,
                              const struct authority *successor, struct arena *arena)
{
    const struct data_key key = derive_key(authority), next = derive_key(successor);
    const struct span older = open_with(&key, OLDER_KEYS, older_keys, arena);
    struct bytes all;
    bytes_init(&all, 0);
    bytes_append(&all, &key, sizeof key);
    bytes_append(&all, older.data,
                 older.bytes < KEYS_MAX * sizeof key ? older.bytes : (KEYS_MAX - 1) * sizeof key);
    const struct span sealed = seal_with(&next, OLDER_KEYS, OLDER_KEYS, bytes_span(&all), arena);
    bytes_forget(&all);
    return sealed;
}
