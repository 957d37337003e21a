/* Goal: the leader removes a member by itself only when that is safe.
 * Method: a clock of its own, and played answers at members' URLs. What succeeds runs in tests/e2e/cluster/test_scaling.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define client_send   played_send
#define client_cancel played_cancel
#include "node/membership/away.c" /* NOLINT(bugprone-suspicious-include) */

#define AFTER_MS 60000u
#define EMPTY_N3 "{\"node_id\": \"n3\", \"cluster_id\": null}"

static struct {
    uint64_t now_ms;
    const char *answer; /* at the URL of n3; NULL: none comes */
    struct service service;
    struct config config;
    struct away *away;
    struct away_wish wish;
} played;

static uint64_t played_ms(void *context)
{
    (void)context;
    return played.now_ms;
}

enum error_code played_send(struct client *self, const struct client_request *request,
                            struct client_call **out, struct error *error)
{
    (void)self, (void)out, (void)error;
    struct client_answer answer = {.error = ERROR_UNAVAILABLE};
    if (played.answer && strcmp(request->base, "http://n3") == 0)
        answer = (struct client_answer){.status = 200, .body = span_text(played.answer)};
    request->done(request->context, &answer);
    return ERROR_OK;
}

void played_cancel(struct client_call *call)
{
    (void)call;
}

static void lead(uint32_t voters)
{
    struct service *service = &played.service;
    away_close(played.away);
    memset(&played, 0, sizeof played);
    played.now_ms = 1000000;
    played.config = (struct config){.election_timeout_ms = 300, .remove_dead_after_ms = AFTER_MS};
    service->config = &played.config;
    service->clock.monotonic_ms = played_ms;
    service->now =
        (struct consensus_status){.node_id = 1, .term = 1, .commit_index = 5000, .member_count = voters};
    service->members.count = voters;
    for (uint32_t i = 0; i < voters; i++) {
        struct member_row *row = &service->members.rows[i];
        service->now.members[i] = (struct consensus_member){
            .node_id = i + 1, .role = MEMBER_VOTER, .connected = true, .match_index = 5000};
        row->node_id = i + 1;
        snprintf(row->name, sizeof row->name, "n%u", i + 1);
        snprintf(row->url, sizeof row->url, "http://n%u", i + 1);
    }
    played.away = away_open(service);
}

static struct consensus_member *node(uint32_t number)
{
    return &played.service.now.members[number - 1];
}

/** A turn each 100 ms. @return the first node that the leader wants removed; 0: none */
static uint64_t removed_within(uint64_t ms)
{
    for (const uint64_t end = played.now_ms + ms; played.now_ms < end; played.now_ms += 100) {
        away_watch(played.away);
        if (away_wish(played.away, &played.wish))
            return strtoull(played.wish.member, NULL, 16);
    }
    return 0;
}

static void nobody_goes_unless_it_is_configured(void **state)
{
    (void)state;
    lead(5);
    played.config.remove_dead_after_ms = 0;
    played.answer = EMPTY_N3;
    node(3)->connected = false;
    assert_int_equal(removed_within(10 * AFTER_MS), 0);
}

static void three_voters_stay(void **state)
{
    (void)state;
    lead(3);
    node(3)->connected = false;
    assert_int_equal(removed_within(10 * AFTER_MS), 0);
    lead(4);
    node(2)->role = MEMBER_STANDBY;
    node(3)->connected = false;
    assert_int_equal(removed_within(10 * AFTER_MS), 0);
    node(2)->role = MEMBER_VOTER;
    assert_int_equal(removed_within(100), 3);
}

static void nobody_goes_while_another_is_unwell(void **state)
{
    (void)state;
    lead(5);
    node(5)->connected = false;
    node(4)->match_index = 1;
    assert_int_equal(removed_within(2 * AFTER_MS), 0);
    node(4)->match_index = 5000;
    node(4)->fetching = true;
    assert_int_equal(removed_within(AFTER_MS), 0);
    node(4)->connected = false;
    assert_int_equal(removed_within(AFTER_MS), 0);
    assert_int_equal(removed_within(1000), 5); /* both are dead by now */
}

static void only_watched_time_counts(void **state)
{
    (void)state;
    lead(5);
    node(5)->connected = false;
    node(5)->heard_ms = UINT64_MAX;
    assert_int_equal(removed_within(AFTER_MS - 5000), 0);
    played.now_ms += 10 * AFTER_MS; /* the leader stands still */
    assert_int_equal(removed_within(1000), 0);
    played.service.now.term++;
    assert_int_equal(removed_within(AFTER_MS - 5000), 0);
    node(5)->connected = true;
    assert_int_equal(removed_within(100), 0);
    node(5)->connected = false;
    assert_int_equal(removed_within(AFTER_MS), 0);
    assert_int_equal(removed_within(1000), 5);
}

static void only_an_empty_node_of_its_name_takes_its_place(void **state)
{
    static const char *const others[] = {"{\"node_id\": \"n3\", \"cluster_id\": \"ab\"}",
                                         "{\"node_id\": \"n9\", \"cluster_id\": null}",
                                         "{\"node_id\": \"n3\"}", "<html>"};
    (void)state;
    lead(3);
    played.answer = EMPTY_N3;
    assert_int_equal(removed_within(AFTER_MS), 0); /* the member is in contact */
    node(3)->connected = false;
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        played.answer = others[i];
        assert_int_equal(removed_within(AFTER_MS), 0);
    }
    played.answer = EMPTY_N3;
    node(2)->fetching = true;
    assert_int_equal(removed_within(AFTER_MS), 0); /* no majority is well */
    node(2)->fetching = false;
    assert_int_equal(removed_within(1000), 3);
}

/* Goal: a member that has lost its data is removed only while more than half of the voters are healthy.
 * Method: four voters, so that exactly half can be healthy. */
static void half_of_the_voters_is_no_majority(void **state)
{
    (void)state;
    lead(4);
    played.answer = EMPTY_N3;
    node(3)->connected = false;
    node(2)->fetching = true;
    assert_int_equal(removed_within(2 * AFTER_MS), 0);
    node(2)->fetching = false;
    assert_int_equal(removed_within(1000), 3);
}

static void a_wish_that_has_waited_is_judged_again(void **state)
{
    struct error error = {0};
    struct member_change change = {.kind = MEMBER_CHANGE_REMOVE,
                                   .node_id = 4,
                                   .member = "n4",
                                   .principal = SYSTEM_PRINCIPAL,
                                   .request_id = played.wish.request_id};
    (void)state;
    lead(4);
    node(4)->connected = false;
    assert_int_equal(removed_within(2 * AFTER_MS), 4);
    assert_int_equal(away_check(&played.service, &change, &error), ERROR_OK);
    node(2)->role = MEMBER_STANDBY;
    assert_int_equal(away_check(&played.service, &change, &error), ERROR_CONFLICT);
    node(2)->role = MEMBER_VOTER;
    node(4)->connected = true;
    assert_int_equal(away_check(&played.service, &change, &error), ERROR_CONFLICT);
    assert_string_equal(error.message, "n4 is back");
    change.principal = "oncall@example.com";
    assert_int_equal(away_check(&played.service, &change, &error), ERROR_OK);
}

static void replacement_comes_from_the_emptiest_zone(void **state)
{
    static const char *const zones[] = {"a", "b", "", "", "a", "c"}; /* a silent node's is unknown */
    (void)state;
    lead(6);
    played.config.replace_dead_after_ms = AFTER_MS;
    for (uint32_t i = 1; i <= 6; i++) {
        node(i)->role = i <= 3 ? MEMBER_VOTER : MEMBER_STANDBY;
        snprintf(node(i)->zone, sizeof node(i)->zone, "%s", zones[i - 1]);
    }
    node(3)->connected = false;
    for (uint32_t best = 6; best >= 4; best--) {
        assert_int_equal(removed_within(2 * AFTER_MS), 3);
        assert_int_equal(strtoull(played.wish.replacement, NULL, 16), best);
        node(best)->fetching = true;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_goes_unless_it_is_configured),
        cmocka_unit_test(replacement_comes_from_the_emptiest_zone),
        cmocka_unit_test(three_voters_stay),
        cmocka_unit_test(nobody_goes_while_another_is_unwell),
        cmocka_unit_test(only_watched_time_counts),
        cmocka_unit_test(only_an_empty_node_of_its_name_takes_its_place),
        cmocka_unit_test(half_of_the_voters_is_no_majority),
        cmocka_unit_test(a_wish_that_has_waited_is_judged_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
