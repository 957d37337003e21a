/* What a request does when nobody has said otherwise, and where a proxy comes in. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/net/http_call.h"
#include "support/canned.h"

static void answer(void *context, unsigned number, const char *request, int socket)
{
    (void)context, (void)number, (void)request;
    canned_reply(socket, 302, "Location: /elsewhere\r\n", "moved", 5);
}

static CURLcode send_call(const struct http_call *call, long *status)
{
    CURL *curl = http_call_prepare(NULL, call);
    const CURLcode code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, status);
    curl_easy_cleanup(curl);
    return code;
}

/* Goal: a caller that says only where to gets the careful choice, and an answer doesn't grow past its bound.
 * Method: a server that redirects; the environment names a proxy on which nobody listens. */
static void what_is_left_out_is_careful(void **state)
{
    struct canned *server = canned_open(answer, NULL);
    struct http_call call = {.url = canned_url(server)};
    struct bytes text;
    long status = 0;
    (void)state;
    setenv("http_proxy", "http://127.0.0.1:1", 1);
    assert_int_equal(send_call(&call, &status), CURLE_OK);
    assert_int_equal(status, 302);
    assert_int_equal(canned_requests(server), 1);
    bytes_init(&text, 5);
    call.answer = &text;
    assert_int_equal(send_call(&call, &status), CURLE_OK);
    assert_memory_equal(text.data, "moved", 5);
    assert_int_equal(send_call(&call, &status), CURLE_WRITE_ERROR);
    assert_int_equal(send_call(&(struct http_call){.url = "file:///dev/null"}, &status),
                     CURLE_UNSUPPORTED_PROTOCOL);
    bytes_done(&text);
    unsetenv("http_proxy");
    canned_close(server);
}

/* Goal: the proxy of the environment is for other machines, and only where it is asked for.
 * Method: the server is the proxy; a host that doesn't exist, and a port on which nobody listens. */
static void proxy_is_for_other_machines(void **state)
{
    struct canned *proxy = canned_open(answer, NULL);
    struct http_call call = {.url = "http://host.invalid/", .proxy = true};
    long status = 0;
    (void)state;
    setenv("http_proxy", canned_url(proxy), 1);
    assert_int_equal(send_call(&call, &status), CURLE_OK);
    assert_int_equal(canned_requests(proxy), 1);
    call.url = "http://127.0.0.1:1/";
    assert_int_equal(send_call(&call, &status), CURLE_COULDNT_CONNECT);
    assert_int_equal(canned_requests(proxy), 1);
    unsetenv("http_proxy");
    canned_close(proxy);
}

/* Goal: a value can't bring a header of its own. Method: one with a line break. */
static void header_ends_at_a_line_break(void **state)
{
    struct curl_slist *headers = NULL;
    (void)state;
    http_call_header(&headers, "X-Operator: %s", "bob\r\nX-Evil: 1");
    http_call_header(&headers, "Expect:");
    assert_string_equal(headers->data, "X-Operator: bob");
    assert_string_equal(headers->next->data, "Expect:");
    curl_slist_free_all(headers);
}

static void shown_url_has_no_proof(void **state)
{
    static const char *const shown[][2] = {
        {"https://deploy:s3cret@host:8443/a@1/x.tgz", "https://host:8443/a@1/x.tgz"},
        {"https://deploy:s3@cret@host/x", "https://host/x"},
        {"http://host/x?token=s3cret", "http://host/x"},
        {"http://me@host?a/b", "http://host"},
        {"file:///a/b@c", "file:///a/b@c"},
        {"s3cret@host", "host"},
    };
    char out[HTTP_CALL_SHOWN_BYTES];
    (void)state;
    for (size_t i = 0; i < sizeof shown / sizeof shown[0]; i++) {
        http_call_show(shown[i][0], out);
        assert_string_equal(out, shown[i][1]);
    }
}

/* What was asked of libcurl: the linker puts this in the place of its function (test_http_call.libs). */
static long authorities_kept_s;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker looks for these names */
CURLcode __real_curl_easy_setopt(CURL *curl, CURLoption option, ...);
CURLcode __wrap_curl_easy_setopt(CURL *curl, CURLoption option, ...);
CURLcode __wrap_curl_easy_setopt(CURL *curl, CURLoption option, ...)
{
    va_list arguments;
    va_start(arguments, option);
    void *value = va_arg(arguments, void *); /* numbers, too: as wide as a pointer */
    va_end(arguments);
    if (option == CURLOPT_CA_CACHE_TIMEOUT)
        authorities_kept_s = (long)(intptr_t)value;
    return __real_curl_easy_setopt(curl, option, value);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Goal: a file with a new authority holds from the next connection on.
 * Method: the option that says so, since only some builds of libcurl keep what they have read. */
static void authorities_are_read_each_time(void **state)
{
    (void)state;
    authorities_kept_s = 86400;
    curl_easy_cleanup(http_call_prepare(NULL, &(struct http_call){.url = "https://127.0.0.1:1/"}));
    assert_int_equal(authorities_kept_s, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_left_out_is_careful),    cmocka_unit_test(proxy_is_for_other_machines),
        cmocka_unit_test(header_ends_at_a_line_break),    cmocka_unit_test(shown_url_has_no_proof),
        cmocka_unit_test(authorities_are_read_each_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
