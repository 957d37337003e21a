/* What S3 needs beyond plain HTTP: Signature Version 4, and the meaning of its error codes.
 *
 * libcurl has a signer, but before 8.10 it sorts some header names wrongly, and it doesn't encode paths as S3 does.
 *
 * Threads: any. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

/** How the header with the signature begins. It contains no secret. */
#define S3_AUTHORIZATION "Authorization: AWS4-HMAC-SHA256 "

struct curl_slist;

struct s3_put {
    const char *url, *region;
    const char *key;    /* KEY_ID:SECRET_KEY */
    const char *sha256; /* of the content, in hex */
    uint64_t wall_ms;
};

/** Signs a PUT with all its headers except `Expect`, which proxies remove.
 * @param headers  gets x-amz-content-sha256, x-amz-date and Authorization
 * @param url      gets the URL to request, encoded as it was signed, with a NUL; bytes_forget() it
 * @return ERROR_INVALID: the URL can't be parsed */
enum error_code s3_sign(const struct s3_put *put, struct curl_slist **headers, struct bytes *url,
                        struct error *error) MUST_USE;

/** S3 answers 400 also to requests whose file isn't at fault. @return the status that other servers use for this answer */
long s3_usual_status(long status, struct span answer);
