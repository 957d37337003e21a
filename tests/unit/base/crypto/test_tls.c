/* The authority of a cluster, and sessions between those that it has signed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <gnutls/x509.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/crypto/authority.h"
#include "base/crypto/certificate.h"
#include "base/crypto/tls.h"
#include "support/authority_sample.h"

#define DAY_S 86400u

static struct node_owner owner_of(const char *name, int64_t from_days, struct span key)
{
    return (struct node_owner){.name = name,
                               .hosts = {"127.0.0.1", "localhost", "::1"},
                               .now_s = (uint64_t)((int64_t)time(NULL) + from_days * DAY_S),
                               .valid_s = 2 * DAY_S,
                               .key = key};
}

static struct tls *tls_of(const struct authority *authority, const char *name, int64_t from_days)
{
    const struct node_owner owner = owner_of(name, from_days, (struct span){0});
    return sample_tls(authority, &owner);
}

struct ends {
    struct tls_session *client, *server;
    struct bytes said[2]; /* to the client, to the server */
    struct error faults[2];
};

/* Carries what one end has to say to the other, `step` bytes at a time. */
static bool carry(struct ends *ends, bool to_server, size_t step)
{
    struct bytes *out = tls_session_out(to_server ? ends->client : ends->server);
    struct bytes moved = *out;
    struct error *fault = &ends->faults[to_server];
    bytes_init(out, 0);
    for (size_t at = 0; at < moved.length && fault->code == ERROR_OK; at += step) {
        const size_t length = moved.length - at < step ? moved.length - at : step;
        (void)!tls_session_take(to_server ? ends->server : ends->client, span_of(moved.data + at, length),
                                &ends->said[to_server], fault);
    }
    const bool any = moved.length > 0;
    bytes_done(&moved);
    return any;
}

static void meet(struct ends *ends, struct tls *client, struct tls *server, size_t step)
{
    *ends = (struct ends){.client = tls_session_new(client, false), .server = tls_session_new(server, true)};
    bytes_init(&ends->said[0], 0);
    bytes_init(&ends->said[1], 0);
    (void)!tls_session_take(ends->client, (struct span){0}, &ends->said[0], &ends->faults[0]);
    for (bool any = true; any;) {
        any = carry(ends, true, step);
        any = carry(ends, false, step) || any;
    }
}

static void part(struct ends *ends)
{
    tls_session_free(ends->client);
    tls_session_free(ends->server);
    bytes_done(&ends->said[0]);
    bytes_done(&ends->said[1]);
}

/* Goal: two nodes of one cluster understand each other, whatever pieces the network makes of their bytes.
 * Method: pieces of 1, 7 and 100,000 bytes; a word, and more than a record holds, both ways. */
static void nodes_of_one_cluster_talk(void **state)
{
    static const size_t steps[] = {1, 7, 100000};
    struct authority *authority = authority_new();
    struct tls *n1 = tls_of(authority, "n1", 0), *n2 = tls_of(authority, "n2", 0);
    static char long_text[50000];
    (void)state;
    memset(long_text, 'x', sizeof long_text);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct ends ends;
        meet(&ends, n1, n2, steps[i]);
        assert_string_equal(ends.faults[0].message, "");
        assert_string_equal(ends.faults[1].message, "");
        assert_true(tls_session_is_open(ends.client) && tls_session_is_open(ends.server));
        assert_true(tls_session_say(ends.client, span_text("hello")));
        assert_true(tls_session_say(ends.server, span_of(long_text, sizeof long_text)));
        assert_null(
            memmem(tls_session_out(ends.client)->data, tls_session_out(ends.client)->length, "hello", 5));
        carry(&ends, true, steps[i]);
        carry(&ends, false, steps[i]);
        assert_true(span_equal(bytes_span(&ends.said[1]), span_text("hello")));
        assert_true(span_equal(bytes_span(&ends.said[0]), span_of(long_text, sizeof long_text)));
        part(&ends);
    }
    tls_close(n1);
    tls_close(n2);
    authority_free(authority);
}

/* Somebody with a certificate that he has signed himself. */
static struct tls *person(struct authority *authority, uint8_t digest[DIGEST_BYTES])
{
    struct bytes pem;
    struct tls *tls = NULL;
    struct error error = {0};
    bytes_init(&pem, 0);
    certificate_make("ann@example.com", (uint64_t)time(NULL), DAY_S, &pem, digest);
    authority_certificate(authority, &pem); /* whom he believes */
    assert_int_equal(tls_open(bytes_span(&pem), &tls, &error), ERROR_OK);
    bytes_done(&pem);
    return tls;
}

/* Goal: nobody else is let in, and the reason is told.
 * Method: a node of another cluster, a person of this one, and bytes that are no TLS. */
static void strangers_are_refused(void **state)
{
    struct authority *ours = authority_new(), *theirs = authority_new();
    uint8_t digest[DIGEST_BYTES];
    struct tls *n1 = tls_of(ours, "n1", 0), *stranger = tls_of(theirs, "n1", 0), *ann = person(ours, digest);
    struct ends ends;
    (void)state;
    meet(&ends, stranger, n1, 100000);
    assert_false(tls_session_is_open(ends.server));
    assert_int_equal(ends.faults[1].code, ERROR_DENIED);
    assert_non_null(strstr(ends.faults[1].message, "another authority has signed it"));
    assert_int_equal(ends.faults[0].code, ERROR_DENIED); /* nor does the stranger believe us */
    part(&ends);

    meet(&ends, ann, n1, 100000);
    assert_false(tls_session_is_open(ends.server));
    assert_non_null(strstr(ends.faults[1].message, "no node of this cluster"));
    part(&ends);

    struct tls_session *server = tls_session_new(n1, true);
    struct bytes said;
    struct error error = {0};
    bytes_init(&said, 0);
    assert_int_equal(tls_session_take(server, span_text("GET / HTTP/1.1\r\n\r\n"), &said, &error),
                     ERROR_DENIED);
    assert_non_null(strstr(error.message, "no TLS handshake"));
    assert_int_equal(said.length, 0);
    bytes_done(&said);
    tls_session_free(server);
    tls_close(n1);
    tls_close(stranger);
    tls_close(ann);
    authority_free(ours);
    authority_free(theirs);
}

/* Goal: nodes whose clocks are years apart, and a cluster that was off for years, find together.
 * Method: a node whose certificate has expired, one whose isn't valid yet. */
static void dates_of_nodes_are_not_looked_at(void **state)
{
    struct authority *authority = authority_new();
    struct tls *old = tls_of(authority, "n1", -1000), *early = tls_of(authority, "n2", 1000);
    struct ends ends;
    (void)state;
    meet(&ends, old, early, 100000);
    assert_true(tls_session_is_open(ends.client) && tls_session_is_open(ends.server));
    part(&ends);
    tls_close(old);
    tls_close(early);
    authority_free(authority);
}

/* Goal: a member is known by its key, whoever has signed it; a removed one isn't believed, though the authority has.
 * Method: a node of another authority, before and after its key is on record; one of ours that was removed, also
 * while a certificate of it is remembered, and after it has joined anew with the same key. */
static void members_are_known_by_their_keys(void **state)
{
    struct authority *ours = authority_new(), *theirs = authority_new();
    struct tls *n1 = tls_of(ours, "n1", 0), *n2 = tls_of(theirs, "n2", 0);
    struct tls_member members[2] = {{.name = "n2"}, {.name = "n2", .removed = true}};
    struct bytes pem;
    struct error error = {0};
    struct gnutls_x509_privkey_int *key = key_read(span_text(sample_key));
    size_t bytes = DIGEST_BYTES;
    struct ends ends;
    (void)state;
    assert_int_equal(gnutls_x509_privkey_get_key_id(key, GNUTLS_KEYID_USE_SHA256, members[0].key, &bytes), 0);
    memcpy(members[1].key, members[0].key, DIGEST_BYTES);
    gnutls_x509_privkey_deinit(key);
    tls_set_members(n2, members, 1); /* the sample's key is that of both */
    meet(&ends, n2, n1, 100000);
    assert_false(tls_session_is_open(ends.server));
    part(&ends);
    tls_set_members(n1, members, 1);
    meet(&ends, n2, n1, 100000);
    assert_true(tls_session_is_open(ends.client) && tls_session_is_open(ends.server));
    part(&ends);

    tls_set_members(n1, &members[1], 1); /* it is told so when it calls, and isn't called */
    meet(&ends, n2, n1, 100000);
    assert_true(tls_session_is_open(ends.server));
    assert_string_equal(tls_session_removed(ends.server), "n2 was removed from the cluster");
    part(&ends);
    meet(&ends, n1, n2, 100000);
    assert_false(tls_session_is_open(ends.client));
    assert_string_equal(ends.faults[0].message, "n2 was removed from the cluster");
    part(&ends);
    tls_set_members(n1, members, 2);
    meet(&ends, n2, n1, 100000);
    assert_true(tls_session_is_open(ends.server));
    part(&ends);

    bytes_init(&pem, 0); /* a new authority: who hasn't heard of it still knows the key */
    struct authority *successor = authority_successor(ours);
    const struct node_owner owner = owner_of("n1", 0, span_text(sample_key));
    assert_int_equal(authority_issue(successor, &owner, &pem, &error), ERROR_OK);
    assert_int_equal(tls_renew(n1, bytes_span(&pem), &error), ERROR_OK);
    meet(&ends, n2, n1, 100000);
    assert_true(tls_session_is_open(ends.client) && tls_session_is_open(ends.server));
    part(&ends);
    bytes_done(&pem);
    tls_close(n1);
    tls_close(n2);
    authority_free(successor);
    authority_free(ours);
    authority_free(theirs);
}

/* Goal: a renewed certificate serves new sessions, and the old ones go on.
 * Method: a session before, the renewal, one more; both are used afterwards. */
static void renewal_keeps_what_is_open(void **state)
{
    struct authority *authority = authority_new();
    struct tls *n1 = tls_of(authority, "n1", 0), *n2 = tls_of(authority, "n2", 0);
    struct ends before, after;
    struct bytes pem;
    struct error error = {0};
    (void)state;
    bytes_init(&pem, 0);
    meet(&before, n1, n2, 100000);
    const struct node_owner owner = owner_of("n1", 0, span_text(sample_key));
    assert_int_equal(authority_issue(authority, &owner, &pem, &error), ERROR_OK);
    for (int i = 0; i < 3; i++)
        assert_int_equal(tls_renew(n1, bytes_span(&pem), &error), ERROR_OK);
    meet(&after, n1, n2, 100000);
    struct ends *all[] = {&before, &after};
    for (int i = 0; i < 2; i++) {
        assert_true(tls_session_say(all[i]->client, span_text("still here")));
        carry(all[i], true, 100000);
        assert_true(span_equal(bytes_span(&all[i]->said[1]), span_text("still here")));
        part(all[i]);
    }
    bytes_done(&pem);
    tls_close(n1);
    tls_close(n2);
    authority_free(authority);
}

/** How many certificates a text has. */
static unsigned certificates_in(const struct bytes *pem)
{
    unsigned count = 0;
    const char *end = (const char *)pem->data + pem->length;
    for (const char *at = (const char *)pem->data;
         (at = memmem(at, (size_t)(end - at), "-----BEGIN CERTIFICATE", 22)); at++)
        count++;
    return count;
}

/* Goal: an authority is its key: read again it is believed as before, and one that took over has a bridge from the
 * one before.
 * Method: written and read; four successors; texts that are none. */
static void authority_is_its_key(void **state)
{
    struct authority *self = authority_new(), *read = NULL;
    struct bytes pem, certificate;
    struct error error = {0};
    char pins[2][AUTHORITY_PIN_BYTES];
    (void)state;
    bytes_init(&pem, 0);
    bytes_init(&certificate, 0);
    for (unsigned i = 0; i < 5; i++) {
        bytes_clear(&pem);
        bytes_clear(&certificate);
        authority_write(self, &pem);
        assert_int_equal(authority_read(bytes_span(&pem), &read, &error), ERROR_OK);
        authority_pin(self, pins[0]);
        authority_pin(read, pins[1]);
        assert_string_equal(pins[0], pins[1]);
        authority_certificate(read, &certificate);
        assert_int_equal(certificates_in(&certificate), 1);
        assert_int_equal(certificates_in(&pem), i == 0 ? 1 : 2);
        authority_free(self);
        self = authority_successor(read);
        authority_free(read);
    }
    assert_int_equal(authority_read(span_text("nothing"), &read, &error), ERROR_INVALID);
    assert_int_equal(authority_read(bytes_span(&certificate), &read, &error), ERROR_INVALID);
    bytes_done(&pem);
    bytes_done(&certificate);
    authority_free(self);
}

/* Goal: whoever believes the authority before believes the one that holds now, and not the one after that.
 * Method: a node with each of three successors meets one that knows the first. */
static void a_bridge_leads_from_the_one_before(void **state)
{
    struct authority *holds = authority_new();
    struct tls *knows_first = tls_of(holds, "n2", 0);
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        struct tls *shows = tls_of(holds, "n1", 0);
        struct ends ends;
        meet(&ends, knows_first, shows, 100000);
        assert_int_equal(ends.faults[0].code, i <= 1 ? ERROR_OK : ERROR_DENIED);
        part(&ends);
        tls_close(shows);
        struct authority *next = authority_successor(holds);
        assert_true(authority_precedes(holds, next) && !authority_precedes(next, holds));
        authority_free(holds);
        holds = next;
    }
    tls_close(knows_first);
    authority_free(holds);
}

/* Goal: a permit is good until its time, for this cluster and this purpose only, and can't be changed.
 * Method: as it is, a second late, by another authority, for something else, each of its characters changed. */
static void permits_end_and_cannot_be_forged(void **state)
{
    struct authority *authority = authority_new(), *other = authority_new();
    const struct permit permit = {
        .purpose = PERMIT_EVENTS, .holder = "ann-marie@example.com", .until_s = 1000};
    char text[AUTHORITY_PERMIT_BYTES], forged[AUTHORITY_PERMIT_BYTES], holder[AUTHORITY_PERMIT_BYTES];
    struct error error = {0};
    (void)state;
    authority_permit(authority, &permit, text);
    assert_int_equal(authority_admit(authority, PERMIT_EVENTS, text, 999, holder, &error), ERROR_OK);
    assert_string_equal(holder, permit.holder);
    assert_int_equal(authority_admit(authority, PERMIT_EVENTS, text, 1000, holder, &error), ERROR_DENIED);
    assert_non_null(strstr(error.message, "expired"));
    assert_int_equal(authority_admit(other, PERMIT_EVENTS, text, 999, holder, &error), ERROR_DENIED);
    assert_int_equal(authority_admit(authority, PERMIT_ADMIN, text, 999, holder, &error), ERROR_DENIED);
    for (size_t i = 0; i < strlen(text); i++) {
        memcpy(forged, text, sizeof forged);
        forged[i] = forged[i] == '9' ? '8' : '9';
        assert_int_equal(authority_admit(authority, PERMIT_EVENTS, forged, 1, holder, &error), ERROR_DENIED);
    }
    assert_int_equal(authority_admit(authority, PERMIT_EVENTS, "", 1, holder, &error), ERROR_DENIED);
    authority_free(authority);
    authority_free(other);
}

/* --- a client that isn't ours --- */

struct stranger {
    gnutls_session_t session;
    struct bytes sent;
    struct span heard;
};

static ssize_t push_from_stranger(gnutls_transport_ptr_t context, const void *data, size_t length)
{
    bytes_append(&((struct stranger *)context)->sent, data, length);
    return (ssize_t)length;
}

static ssize_t pull_for_stranger(gnutls_transport_ptr_t context, void *out, size_t room)
{
    struct stranger *self = context;
    const size_t taken = self->heard.bytes < room ? self->heard.bytes : room;
    if (taken == 0) {
        gnutls_transport_set_errno(self->session, EAGAIN);
        return -1;
    }
    memcpy(out, self->heard.data, taken);
    self->heard = span_of((const uint8_t *)self->heard.data + taken, self->heard.bytes - taken);
    return (ssize_t)taken;
}

/* Goal: a client needs no certificate, and no run of empty records hides what follows it.
 * Method: a thousand of them, then a word; all arrive together. */
static void stranger_is_heard_behind_empty_records(void **state)
{
    struct authority *authority = sample_authority_new();
    struct tls *tls = tls_of(authority, "n1", 0);
    struct tls_session *server = tls_session_accept(tls, true);
    struct stranger client = {0};
    struct bytes said = {0};
    struct error error = {0};
    gnutls_certificate_credentials_t none;
    (void)state;
    assert_int_equal(gnutls_certificate_allocate_credentials(&none), 0);
    assert_int_equal(gnutls_init(&client.session, GNUTLS_CLIENT | GNUTLS_NONBLOCK), 0);
    assert_int_equal(gnutls_set_default_priority(client.session), 0);
    assert_int_equal(gnutls_credentials_set(client.session, GNUTLS_CRD_CERTIFICATE, none), 0);
    gnutls_transport_set_ptr(client.session, &client);
    gnutls_transport_set_push_function(client.session, push_from_stranger);
    gnutls_transport_set_pull_function(client.session, pull_for_stranger);
    while (gnutls_handshake(client.session) == GNUTLS_E_AGAIN) {
        bytes_clear(tls_session_out(server));
        assert_int_equal(tls_session_take(server, bytes_span(&client.sent), &said, &error), ERROR_OK);
        bytes_clear(&client.sent);
        client.heard = bytes_span(tls_session_out(server));
    }

    for (int i = 0; i < 1000; i++)
        assert_int_equal(gnutls_record_send2(client.session, "", 0, 1, 0), 0);
    assert_int_equal(gnutls_record_send(client.session, "word", 4), 4);
    assert_int_equal(tls_session_take(server, bytes_span(&client.sent), &said, &error), ERROR_OK);
    assert_true(span_equal(bytes_span(&said), span_text("word")));
    assert_null(tls_session_peer(server, &error));
    assert_int_equal(error.code, ERROR_NOT_FOUND);

    gnutls_deinit(client.session);
    gnutls_certificate_free_credentials(none);
    bytes_done(&client.sent);
    bytes_done(&said);
    tls_session_free(server);
    tls_close(tls);
    authority_free(authority);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nodes_of_one_cluster_talk),
        cmocka_unit_test(strangers_are_refused),
        cmocka_unit_test(dates_of_nodes_are_not_looked_at),
        cmocka_unit_test(renewal_keeps_what_is_open),
        cmocka_unit_test(members_are_known_by_their_keys),
        cmocka_unit_test(stranger_is_heard_behind_empty_records),
        cmocka_unit_test(authority_is_its_key),
        cmocka_unit_test(a_bridge_leads_from_the_one_before),
        cmocka_unit_test(permits_end_and_cannot_be_forged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
