#include "base/crypto/sealing.h"

#include <gnutls/crypto.h>
#include <string.h>

#include "base/crypto/authority.h"
#include "base/crypto/certificate.h"
#include "base/hash.h"
#include "base/levels.h"
#include "base/revision.h"

#define ID_BYTES         8u
#define NONCE_BYTES      16u
#define TAG_BYTES        16u
#define HEAD_BYTES       (ID_BYTES + NONCE_BYTES)
#define KEYS_MAX         512u
#define FILE_KEYS_MAX    128u /* nodes pass an authority on as a text of at most 16 KiB */
#define FORMAT           1u   /* it also keeps the plain text from being empty */
#define KEYS_ARENA_BYTES (1u << 20)
#define OLDER_KEYS       "older keys"
static_assert(HEAD_BYTES + 1 + TAG_BYTES == SEALED_EXTRA_BYTES, "the limits of a revision count on this");

struct data_key {
    uint8_t id[ID_BYTES], secret[AUTHORITY_DERIVED_BYTES];
};
static_assert(KEYS_MAX * sizeof(struct data_key) + SEALED_EXTRA_BYTES <= SEALING_KEYS_BYTES_MAX, "they fit");

static struct data_key derive_key(const struct authority *authority, enum authority_source source)
{
    struct data_key key;
    uint8_t digest[DIGEST_BYTES];
    authority_derive(authority, source, "settings", key.secret);
    hash_once(key.secret, sizeof key.secret, digest);
    memcpy(key.id, digest, ID_BYTES);
    return key;
}

static struct data_key derive_sealing_key(const struct authority *authority, uint32_t level)
{
    return derive_key(authority, level >= LEVEL_8 ? AUTHORITY_NUMBER : AUTHORITY_TEXT);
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

/* Likewise, with any key that the authority itself gives. */
static struct span open_with_own(const struct authority *authority, const char *binding, struct span sealed,
                                 struct arena *arena)
{
    struct span value = {0};
    for (enum authority_source source = 0;
         source < AUTHORITY_SOURCES && sealed.bytes > 0 && value.data == NULL; source++) {
        const struct data_key key = derive_key(authority, source);
        value = open_with(&key, binding, sealed, arena);
    }
    return value;
}

struct span sealing_seal(const struct authority *authority, uint32_t level, const char *binding,
                         const char *request_id, const char *value, struct arena *arena)
{
    const struct data_key key = derive_sealing_key(authority, level);
    return seal_with(&key, binding, request_id, span_text(value), arena);
}

/* Likewise, with any of these. */
static struct span open_with_any(struct span keys, const char *binding, struct span sealed,
                                 struct arena *arena)
{
    struct span value = {0};
    for (size_t i = 0; i < keys.bytes / sizeof(struct data_key) && value.data == NULL; i++)
        value = open_with((const struct data_key *)keys.data + i, binding, sealed, arena);
    return value;
}

static struct span open_file_keys(const struct authority *authority, struct arena *arena)
{
    return open_with_own(authority, OLDER_KEYS, authority_older_keys(authority), arena);
}

/* The state of an older backup has its keys under an earlier authority, whose own key is in the file. */
static struct span open_state_keys(const struct authority *authority, struct span older_keys,
                                   struct arena *arena)
{
    const struct span keys = open_with_own(authority, OLDER_KEYS, older_keys, arena);
    return keys.data != NULL ? keys
                             : open_with_any(open_file_keys(authority, arena), OLDER_KEYS, older_keys, arena);
}

const char *sealing_open(const struct authority *authority, struct span older_keys, const char *binding,
                         struct span sealed, struct arena *arena)
{
    struct span value = open_with_own(authority, binding, sealed, arena);
    if (value.data != NULL)
        return value.data;
    SCOPED_ARENA(keys, KEYS_ARENA_BYTES);
    value = open_with_any(open_state_keys(authority, older_keys, &keys), binding, sealed, arena);
    if (value.data == NULL)
        value = open_with_any(open_file_keys(authority, &keys), binding, sealed, arena);
    return value.data;
}

bool sealing_opens_keys(const struct authority *authority, struct span older_keys)
{
    SCOPED_ARENA(keys, KEYS_ARENA_BYTES);
    return open_state_keys(authority, older_keys, &keys).data != NULL;
}

static bool has_key(struct span keys, const struct data_key *key)
{
    return keys.bytes > 0 && memmem(keys.data, keys.bytes, key, sizeof *key) != NULL;
}

/* Only adds keys that are missing, so nodes whose files differ don't undo each other's work. */
static struct span seal_keys(const struct authority *authority, struct span older, size_t keys_max,
                             const struct data_key *with, struct arena *arena)
{
    struct bytes all;
    bytes_init(&all, 0);
    for (enum authority_source source = 0; source < AUTHORITY_SOURCES; source++) {
        const struct data_key key = derive_key(authority, source);
        if (!has_key(older, &key) && !has_key(bytes_span(&all), &key))
            bytes_append(&all, &key, sizeof key);
    }
    const size_t room = keys_max * sizeof *with - all.length;
    bytes_append(&all, older.data, older.bytes < room ? older.bytes : room);
    const struct span sealed = seal_with(with, OLDER_KEYS, OLDER_KEYS, bytes_span(&all), arena);
    bytes_forget(&all);
    return sealed;
}

/* All that the file and the state hold, the newest first. */
static struct span hand_over(const struct authority *authority, struct span older_keys, size_t keys_max,
                             const struct data_key *with, struct arena *arena)
{
    const struct span of_file = open_file_keys(authority, arena),
                      of_state = open_state_keys(authority, older_keys, arena);
    struct bytes all;
    bytes_init(&all, 0);
    for (size_t i = 0; i < of_file.bytes / sizeof *with; i++)
        if (!has_key(of_state, (const struct data_key *)of_file.data + i))
            bytes_append(&all, (const struct data_key *)of_file.data + i, sizeof *with);
    bytes_append(&all, of_state.data, of_state.bytes);
    const struct span sealed = seal_keys(authority, bytes_span(&all), keys_max, with, arena);
    bytes_forget(&all);
    return sealed;
}

struct span sealing_hand_over(const struct authority *authority, struct span older_keys,
                              const struct authority *successor, uint32_t level, struct arena *arena)
{
    const struct data_key next = derive_sealing_key(successor, level);
    return hand_over(authority, older_keys, KEYS_MAX, &next, arena);
}

void sealing_hand_over_to_file(const struct authority *authority, struct span older_keys,
                               struct authority *successor)
{
    const struct data_key next = derive_key(successor, AUTHORITY_NUMBER);
    SCOPED_ARENA(keys, KEYS_ARENA_BYTES);
    authority_set_older_keys(successor, hand_over(authority, older_keys, FILE_KEYS_MAX, &next, &keys));
}

struct span sealing_keep_text_keys(const struct authority *authority, struct span older_keys,
                                   struct arena *arena)
{
    const struct span older = open_with_own(authority, OLDER_KEYS, older_keys, arena);
    if (older.data == NULL && older_keys.bytes > 0)
        return (struct span){0};
    const struct data_key key = derive_key(authority, AUTHORITY_NUMBER);
    const struct span kept = seal_keys(authority, older, KEYS_MAX, &key, arena);
    return !span_equal(kept, older_keys) ? kept : (struct span){0};
}
