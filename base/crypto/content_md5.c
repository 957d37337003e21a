#include "base/crypto/content_md5.h"

#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>

#include <stdio.h>

#include "base/disk/file.h"

#define BLOCK_BYTES 65536u

bool content_md5(int file, off_t offset, const atomic_bool *cancel, char out[CONTENT_MD5_BYTES])
{
    unsigned char block[BLOCK_BYTES], digest[16];
    gnutls_hash_hd_t hash;
    gnutls_datum_t text;
    ssize_t got = -1;
    if (gnutls_hash_init(&hash, GNUTLS_DIG_MD5) != 0)
        return false;
    while (!atomic_load(cancel) && (got = file_read_at(file, block, sizeof block, offset)) > 0 &&
           gnutls_hash(hash, block, (size_t)got) == 0)
        offset += got;
    gnutls_hash_deinit(hash, digest);
    if (got != 0 || gnutls_base64_encode2(&(gnutls_datum_t){digest, sizeof digest}, &text) != 0)
        return false;
    snprintf(out, CONTENT_MD5_BYTES, "%.*s", (int)text.size, (const char *)text.data);
    gnutls_free(text.data);
    return true;
}
