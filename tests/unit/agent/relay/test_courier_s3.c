/* Goal: requests are signed as S3 checks them, and a 400 that isn't about the file is recognized.
 * Method: the PUT example from Amazon's manual, and signatures that botocore made for harder requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/relay/courier_s3.h"
#include "base/net/http_call.h"

#define BUCKET "https://examplebucket.s3.amazonaws.com"

/** @param lines  headers, ending with NULL */
static void check_signature(const char *url, const char *const *lines, const char *sent_url,
                            const char *signature)
{
    const struct s3_put put = {.url = url,
                               .region = "us-east-1",
                               .key = "AKIAIOSFODNN7EXAMPLE:wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
                               .sha256 = "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
                               .wall_ms = 1369353600000};
    struct curl_slist *headers = NULL;
    struct error error = {0};
    struct bytes sent;
    bytes_init(&sent, 0);
    for (; *lines; lines++)
        http_call_header(&headers, "%s", *lines);
    assert_int_equal(s3_sign(&put, &headers, &sent, &error), ERROR_OK);
    assert_string_equal(sent.data, sent_url);
    const struct curl_slist *last = headers;
    while (last->next)
        last = last->next;
    assert_string_equal(strrchr(last->data, '=') + 1, signature);
    curl_slist_free_all(headers);
    bytes_done(&sent);
}

static void example_of_the_manual_has_its_signature(void **state)
{
    (void)state;
    const char *const lines[] = {"x-amz-storage-class: REDUCED_REDUNDANCY", "Expect: 100-continue",
                                 "Date: Fri, 24 May 2013 00:00:00 GMT", NULL};
    const char *signature = "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd";
    check_signature(BUCKET "/test$file.text", lines, BUCKET "/test%24file.text", signature);
    check_signature(BUCKET ":443/./t%65st%24file.text", lines, BUCKET "/test%24file.text", signature);
}

static void headers_are_sorted_by_name_trimmed_and_merged(void **state)
{
    (void)state;
    const char *const lines[] = {"x-amz-server-side-encryption-aws-kms-key-id: alias/reports",
                                 "x-amz-meta-tag: z", "X-Amz-Server-Side-Encryption:aws:kms",
                                 "X-Amz-Meta-Tag: \t a  \t b ", NULL};
    check_signature(BUCKET "/a", lines, BUCKET "/a",
                    "174384aa56ac9e159d85d5091360bcb4e55befea71eefa2dbbcb08d9b177ea7a");
    check_signature("http://[::1]:9000/a", (const char *const[]){"Host: store.example", NULL},
                    "http://[::1]:9000/a",
                    "9d2b0852580250e5aeef06fe7c1e967bfb5a92057ed9876fd2bf563d999a5763");
}

static void path_and_query_are_encoded_once(void **state)
{
    (void)state;
    check_signature(
        "http://[::1]:9000/site=web-1/a+b:%c3%a4%FF/100%?z=a/b+c&flag&&a-b=1&a=%2b=",
        (const char *const[]){NULL},
        "http://[::1]:9000/site%3Dweb-1/a%2Bb%3A%C3%A4%FF/100%25?a=%2B%3D&a-b=1&flag=&z=a%2Fb%20c",
        "f6d45e931c501f5bcb9a9332f8b3d218f2da9f270da7147807d5680929a5fa7d");
}

static void only_errors_that_spare_the_file_get_another_status(void **state)
{
    (void)state;
    assert_int_equal(s3_usual_status(400, span_text("<Error><Code>ExpiredToken</Code></Error>")), 403);
    assert_int_equal(s3_usual_status(400, span_text("<Error><Code>KMS.DisabledException</Code></Error>")),
                     403);
    assert_int_equal(s3_usual_status(400, span_text("<Error><Code>RequestTimeout</Code></Error>")), 408);
    assert_int_equal(s3_usual_status(400, span_text("<Code>EntityTooLarge</Code><Key>ExpiredToken</Key>")),
                     400);
    assert_int_equal(s3_usual_status(400, (struct span){0}), 400);
    assert_int_equal(s3_usual_status(200, span_text("<Code>ExpiredToken</Code>")), 200);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(example_of_the_manual_has_its_signature),
        cmocka_unit_test(headers_are_sorted_by_name_trimmed_and_merged),
        cmocka_unit_test(path_and_query_are_encoded_once),
        cmocka_unit_test(only_errors_that_spare_the_file_get_another_status),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
