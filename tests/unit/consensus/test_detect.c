/* Statements in, classes out. */
#include "consensus/detect.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "consensus/consensus.h"

#define TIMEOUT_MS  300u
#define ARENA_BYTES (16u << 20)
#define CLUSTER_A   "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define CLUSTER_B   "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

static uint8_t digests[2][DIGEST_BYTES] = {{1}, {2}};
static const char *const names[] = {"?", "n1", "n2", "n3"};
static struct detect_member three[] = {{1, MEMBER_VOTER}, {2, MEMBER_VOTER}, {3, MEMBER_VOTER}};
static struct detect_member two[] = {{1, MEMBER_VOTER}, {2, MEMBER_VOTER}};
static struct detect_epoch epochs[] = {{5, 1, 90}, {3, 2, 40}, {1, 1, 1}};
static struct detect_epoch later_epochs[] = {{6, 2, 101}, {5, 1, 90}, {3, 2, 40}, {1, 1, 1}};
static struct detect_epoch other_epochs[] = {{6, 2, 93}, {3, 2, 40}, {1, 1, 1}};
static struct detect_digest same_digest[] = {{100, {digests[0], DIGEST_BYTES}}};
static struct detect_digest other_digest[] = {{100, {digests[1], DIGEST_BYTES}}};

/** One of three healthy nodes, asked at `at_ms`; n1 leads in term 5 and is at index 100 like the others. */
static struct detect_statement healthy(uint64_t node_id, uint64_t at_ms)
{
    static const char *const urls[] = {"", "http://a:1", "http://b:1", "http://c:1"};
    static const char *const processes[] = {"", "p1", "p2", "p3"};
    return (struct detect_statement){.url = urls[node_id],
                                     .asked_ms = at_ms,
                                     .answered_ms = at_ms + 2,
                                     .name = names[node_id],
                                     .node_id = node_id,
                                     .process = processes[node_id],
                                     .incarnation = processes[node_id],
                                     .cluster_id = CLUSTER_A,
                                     .term = 5,
                                     .leader_id = 1,
                                     .leads = node_id == 1,
                                     .quorum = true,
                                     .last_index = 100,
                                     .commit_index = 100,
                                     .applied_index = 100,
                                     .configuration_index = 50,
                                     .members = three,
                                     .member_count = 3,
                                     .epochs = epochs,
                                     .epoch_count = 3,
                                     .digests = same_digest,
                                     .digest_count = 1};
}

/* Two rounds, one election timeout and more apart: enough for everything. */
struct rounds {
    struct detect_statement said[6]; /* n1, n2, n3, and again */
    struct arena arena;
    struct detect_report report;
};

static int set_up(void **state)
{
    struct rounds *self = test_calloc(1, sizeof *self);
    arena_init(&self->arena, ARENA_BYTES);
    for (uint64_t i = 0; i < 6; i++)
        self->said[i] = healthy(i % 3 + 1, i < 3 ? 10000 : 11000);
    *state = self;
    return 0;
}

static int tear_down(void **state)
{
    struct rounds *self = *state;
    arena_done(&self->arena);
    test_free(self);
    return 0;
}

static const struct detect_report *judge(struct rounds *self)
{
    detect_judge(self->said, 6, TIMEOUT_MS, &self->arena, &self->report);
    return &self->report;
}

static const struct detect_finding *only(struct rounds *self, enum detect_class class, const char *node)
{
    const struct detect_report *report = judge(self);
    if (report->finding_count != 1)
        for (size_t i = 0; i < report->finding_count; i++)
            print_message("%s: %s\n", report->findings[i].key, report->findings[i].detail);
    assert_int_equal(report->finding_count, 1);
    assert_string_equal(detect_class_names[report->findings[0].class], detect_class_names[class]);
    if (node)
        assert_string_equal(report->findings[0].node, node);
    assert_true(report->findings[0].next[0] != 0);
    return &report->findings[0];
}

static void healthy_nodes_are_clean(void **state)
{
    const struct detect_report *report = judge(*state);
    assert_int_equal(report->finding_count + report->unanswered_count, 0);
    assert_int_equal(report->risk, DETECT_NONE);
    assert_int_equal(report->action, DETECT_NOTHING);
    assert_int_equal(report->unclosed_epochs, 1);
    assert_false(report->again || report->epoch_divergence || report->holder_mismatch);
}

/* Goal: silence is no evidence, and only the last word of an address counts. */
static void silence_is_no_evidence(void **state)
{
    struct rounds *self = *state;
    self->said[2].silent = "connection refused";
    assert_int_equal(judge(self)->unanswered_count, 0);
    self->said[5].silent = "connection refused";
    assert_int_equal(judge(self)->unanswered_count, 1);
    assert_string_equal(self->report.unanswered[0]->url, "http://c:1");
    assert_int_equal(self->report.finding_count, 0);
}

/* --- who leads --- */

static void take_office(struct detect_statement *self)
{
    self->leads = true;
    self->term = 6;
    self->epochs = later_epochs;
    self->epoch_count = 4;
    self->last_index = self->commit_index = self->applied_index = 101;
}

static void stale_leader_counts_after_a_timeout(void **state)
{
    struct rounds *self = *state;
    take_office(&self->said[1]);
    take_office(&self->said[4]);
    const struct detect_finding *finding = only(self, DETECT_STALE_LEADER, "n1");
    assert_true(finding->sided);
    assert_string_equal(finding->witness, "n2");
    assert_int_equal(self->report.unclosed_epochs, 2);
    assert_true(self->report.epoch_divergence && self->report.holder_mismatch);
    assert_int_equal(self->report.action, DETECT_FORCE_FAILOVER);

    for (size_t i = 3; i < 6; i++) { /* the second round came too early */
        self->said[i].asked_ms = 10200;
        self->said[i].answered_ms = 10202;
    }
    assert_int_equal(judge(self)->finding_count, 0);
    assert_true(self->report.again);
    assert_in_range(self->report.wait_ms, TIMEOUT_MS, TIMEOUT_MS + 10);
}

/* Goal: a leader change in the middle of a round is none of a split brain. Method: n1 was asked before, n2
 * after; a second round finds n1 following. */
static void leader_change_is_no_split_brain(void **state)
{
    struct rounds *self = *state;
    take_office(&self->said[1]);
    take_office(&self->said[4]);
    self->said[3].leads = false;
    assert_int_equal(judge(self)->finding_count, 0);
    assert_false(self->report.again);
    assert_int_equal(self->report.unclosed_epochs, 1);
}

static void two_leaders_of_one_term(void **state)
{
    struct rounds *self = *state;
    self->said[1].leads = self->said[4].leads = true;
    assert_non_null(strstr(only(self, DETECT_DUAL_COMMIT, NULL)->detail, "both lead in term 5"));
}

/* --- histories --- */

static void histories_that_differ_are_a_dual_commit(void **state)
{
    struct rounds *self = *state;
    for (size_t i = 2; i < 6; i += 3) {
        self->said[i].epochs = other_epochs;
        self->said[i].digests = other_digest;
    }
    (void)judge(self);
    assert_int_equal(self->report.finding_count, 3);
    for (size_t i = 0; i < 2; i++) /* against n1 and against n2 */
        assert_int_equal(self->report.findings[i].class, DETECT_DUAL_COMMIT);
    assert_int_equal(self->report.findings[2].class, DETECT_STALE_LEADER); /* n1, in a term before n3's */
    assert_true(self->report.state_divergence);
}

static void memberships_that_differ_at_one_index(void **state)
{
    struct rounds *self = *state;
    self->said[5].members = two;
    self->said[5].member_count = 2;
    (void)judge(self);
    assert_int_equal(self->report.findings[0].class, DETECT_DUAL_COMMIT);
    assert_true(self->report.membership_mismatch);
    self->said[5].configuration_index = 101; /* not committed: it may still go */
    for (size_t i = 0; i < 6; i++)
        self->said[i].configuration_index = 101;
    assert_int_equal(judge(self)->finding_count, 0);
}

static void other_cluster_at_a_known_address(void **state)
{
    struct rounds *self = *state;
    self->said[2].cluster_id = self->said[5].cluster_id = CLUSTER_B;
    assert_false(only(self, DETECT_TWO_CLUSTERS, NULL)->sided);
    assert_true(self->report.cluster_id_mismatch);
    self->said[2].cluster_id = self->said[5].cluster_id = NULL; /* not in any yet */
    assert_int_equal(judge(self)->finding_count, 0);
}

static void older_generation_gives_way(void **state)
{
    struct rounds *self = *state;
    for (size_t i = 0; i < 6; i++)
        self->said[i].generation = i % 3 != 2;
    assert_true(only(self, DETECT_FORCED_FORK, "n3")->sided);
    assert_int_equal(self->report.action, DETECT_RESYNC_NODE);
    assert_non_null(strstr(self->report.findings[0].next, "--node n3 "));
    self->said[2].name = self->said[5].name = "n2"; /* which was built anew on the other side */
    assert_non_null(strstr(only(self, DETECT_FORCED_FORK, "n2")->next, "--node 0000000000000003 "));
}

static void minority_of_states_gives_way(void **state)
{
    struct rounds *self = *state;
    self->said[2].digests = self->said[5].digests = other_digest;
    const struct detect_finding *finding = only(self, DETECT_DIVERGED_STATE, "n3");
    assert_true(finding->sided);
    assert_int_equal(finding->differing_index, 100);
    assert_false(self->report.again); /* digests are not kept closer */
}

/* Goal: the first difference is looked for between the last equal and the first differing digest. */
static void first_difference_is_looked_for(void **state)
{
    struct rounds *self = *state;
    struct detect_digest right[] = {{8192, {digests[0], DIGEST_BYTES}}, {90112, {digests[0], DIGEST_BYTES}}};
    struct detect_digest wrong[] = {{8192, {digests[0], DIGEST_BYTES}}, {90112, {digests[1], DIGEST_BYTES}}};
    for (size_t i = 0; i < 6; i++) {
        self->said[i].digests = i % 3 == 1 ? wrong : right;
        self->said[i].digest_count = 2;
    }
    (void)only(self, DETECT_DIVERGED_STATE, "n2");
    assert_true(self->report.again);
    assert_int_equal(self->report.digest_from, 8192);
    assert_int_equal(self->report.digest_to, 90112);
}

/* --- copies --- */

static void two_processes_of_one_node(void **state)
{
    struct rounds *self = *state;
    for (size_t i = 2; i < 6; i += 3) { /* at n3's address answers another n2 */
        self->said[i].node_id = 2;
        self->said[i].name = "n2";
    }
    (void)only(self, DETECT_CLONED_NODE, "n2");
    self->said[5].age_ms = 1500; /* it tells what it told before: rounds without a pause would all end so */
    assert_int_equal(judge(self)->finding_count, 0);
    assert_true(self->report.again && self->report.wait_ms > 0);
}

/* Goal: a node that starts again, even elsewhere, isn't two. */
static void restart_is_no_clone(void **state)
{
    struct rounds *self = *state;
    self->said[4].process = "p2, later";
    assert_int_equal(judge(self)->finding_count, 0);
    self->said[5] = self->said[4]; /* it moved to n3's address */
    self->said[5].url = "http://c:1";
    self->said[4].silent = "connection refused";
    assert_int_equal(judge(self)->finding_count, 0);
}

static void node_that_lost_what_it_acknowledged(void **state)
{
    struct rounds *self = *state;
    struct detect_held held[] = {{3, 100}};
    self->said[0].held = held;
    self->said[0].held_count = 1;
    assert_int_equal(judge(self)->finding_count, 0);
    self->said[2].last_index = 99; /* asked in the same round: it may have got it a moment later */
    assert_int_equal(judge(self)->finding_count, 0);
    self->said[5].last_index = 99;
    assert_true(only(self, DETECT_ROLLED_BACK, "n3")->sided);
    self->said[5].age_ms = 1500; /* what it says is older than the question */
    assert_int_equal(judge(self)->finding_count, 0);
    assert_true(self->report.again && self->report.wait_ms > 0);
}

static void node_that_counts_itself_in(void **state)
{
    struct rounds *self = *state;
    for (size_t i = 0; i < 6; i++)
        if (i % 3 != 2) {
            self->said[i].members = two;
            self->said[i].member_count = 2;
            self->said[i].configuration_index = 98;
        }
    (void)only(self, DETECT_MEMBERSHIP, "n3");
    assert_int_equal(self->report.risk, DETECT_POSSIBLE);
    self->said[5].silent = "connection refused"; /* it is gone by now */
    assert_int_equal(judge(self)->finding_count, 0);
}

/* Goal: a node that the others refused is found, though nobody knows its address; what can be an accident
 * isn't reported.
 * Method: n1 tells of node 9, for each reason. */
static void refused_nodes_are_found(void **state)
{
    static const struct {
        const char *why;
        uint64_t ago_ms, times;
        int class; /* -1: nothing */
    } rows[] = {
        {"other_cluster", 500, 9, DETECT_TWO_CLUSTERS},
        {"other_generation", 500, 9, DETECT_FORCED_FORK},
        {"cloned", 500, 1, DETECT_CLONED_NODE},
        {"old_start", 500, 2, DETECT_ROLLED_BACK},
        {"rolled_back", 500, 1, DETECT_ROLLED_BACK},
        {"rolled_back", 60000, 1, -1},
        {"old_start", 500, 1, -1},
        {"other_cluster", 60000, 9, -1},
        {"cloned", 60000, 9, -1},
        {"protocol", 500, 9, -1},
        {"removed", 30000, 2, DETECT_MEMBERSHIP},
        {"removed", 500, 1, -1},
        {"removed", 60000, 9, -1},
    };
    struct rounds *self = *state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct detect_refusal refusal = {.why = rows[i].why,
                                         .node_id = 9,
                                         .cluster_id = CLUSTER_B,
                                         .generation = 4,
                                         .address = "d:2",
                                         .ago_ms = rows[i].ago_ms,
                                         .times = rows[i].times};
        self->said[3].refusals = &refusal;
        self->said[3].refusal_count = 1;
        if (rows[i].class < 0)
            assert_int_equal(judge(self)->finding_count, 0);
        else
            assert_non_null(strstr(only(self, (enum detect_class)rows[i].class, NULL)->detail, "d:2"));
    }
}

/* Goal: a node that was fenced is named for as long as it is, by what it says itself.
 * Method: everything else about it is as it should be. */
static void fenced_node_is_named(void **state)
{
    struct rounds *self = *state;
    self->said[2].fenced = self->said[5].fenced = "since yesterday: an older copy";
    assert_non_null(strstr(only(self, DETECT_ROLLED_BACK, "n3")->next, "resync-node --node n3"));
}

/* --- no false alarm --- */

#define TRUTH_MS 4000u /* of one history */

/* What really was: leaders change every few hundred ms, everybody follows at its own distance. */
struct truth {
    struct detect_epoch epochs[DETECT_EPOCHS_MAX]; /* oldest first */
    uint64_t since_ms[DETECT_EPOCHS_MAX];          /* the leader's first command was applied there */
    uint64_t until_ms[DETECT_EPOCHS_MAX];          /* it stepped down */
    size_t count;
};

static uint64_t draw(uint64_t *random, uint64_t below)
{
    *random = *random * 6364136223846793005u + 1442695040888963407u;
    return (*random >> 33) % below;
}

static uint64_t index_at(uint64_t at_ms)
{
    return at_ms * 5; /* entries a millisecond */
}

static void make_truth(struct truth *self, uint64_t *random)
{
    uint64_t at_ms = 20, node_id = 1;
    for (self->count = 0; at_ms < TRUTH_MS && self->count < DETECT_EPOCHS_MAX; self->count++) {
        self->epochs[self->count] = (struct detect_epoch){self->count * 2 + 1, node_id, index_at(at_ms)};
        self->since_ms[self->count] = at_ms;
        at_ms += 50 + draw(random, 700);
        /* a predecessor that is cut off believes in itself for some time more */
        self->until_ms[self->count] = at_ms + draw(random, TIMEOUT_MS);
        node_id = node_id % 3 + 1;
    }
}

/** What node_id says when it is asked at `asked_ms`: true at some moment from `age_ms` before until it
 * answers. */
static struct detect_statement tell(const struct truth *truth, uint64_t node_id, uint64_t asked_ms,
                                    uint64_t *random, struct arena *arena)
{
    struct detect_statement said = healthy(node_id, asked_ms);
    const uint64_t took_ms = draw(random, 60);
    said.age_ms = draw(random, 100);
    said.answered_ms = asked_ms + took_ms;
    const uint64_t at_ms = asked_ms - said.age_ms + draw(random, took_ms + said.age_ms + 1);
    const uint64_t lag_ms = draw(random, 30);
    said.applied_index = said.commit_index = index_at(at_ms > lag_ms ? at_ms - lag_ms : 0);
    said.last_index = index_at(at_ms) + draw(random, 20);
    said.epochs = arena_new(arena, sizeof truth->epochs);
    said.epoch_count = 0;
    for (size_t i = truth->count; i-- > 0;)
        if (truth->epochs[i].index <= said.applied_index)
            said.epochs[said.epoch_count++] = truth->epochs[i];
    said.leads = false;
    for (size_t i = 0; i < truth->count; i++)
        if (truth->epochs[i].node_id == node_id && at_ms >= truth->since_ms[i] &&
            at_ms < truth->until_ms[i]) {
            said.leads = true;
            said.term = truth->epochs[i].term;
        }
    said.held = arena_new(arena, 3 * sizeof said.held[0]);
    for (uint64_t other = 1; other <= 3; other++)
        if (other != node_id)
            said.held[said.held_count++] = (struct detect_held){other, index_at(at_ms)};
    uint8_t *digest = arena_new(arena, DIGEST_BYTES);
    hash_once(&said.applied_index, sizeof said.applied_index, digest);
    said.digests = arena_new(arena, sizeof said.digests[0]);
    said.digests[0] = (struct detect_digest){said.applied_index, span_of(digest, DIGEST_BYTES)};
    return said;
}

/* Goal: healthy nodes under load, with a leader change every few hundred ms, are never accused.
 * Method: random truths; rounds are asked as the judge wants them, up to four. */
static void healthy_nodes_are_never_accused(void **state)
{
    struct rounds *self = *state;
    uint64_t random = 7, rounds = 0;
    for (unsigned run = 0; run < 5000; run++) {
        struct truth truth;
        struct detect_statement said[12];
        uint64_t at_ms = 1000 + draw(&random, 1500);
        arena_clear(&self->arena);
        make_truth(&truth, &random);
        self->report.again = true;
        for (size_t count = 0; count < 12 && self->report.again; rounds++) {
            for (uint64_t node_id = 1; node_id <= 3; node_id++)
                said[count++] = tell(&truth, node_id, at_ms, &random, &self->arena);
            detect_judge(said, count, TIMEOUT_MS, &self->arena, &self->report);
            if (self->report.finding_count > 0)
                fail_msg("run %u: %s", run, self->report.findings[0].detail);
            at_ms += 61 + self->report.wait_ms;
        }
    }
    assert_in_range(rounds, 5001, 15000); /* one or two more were needed, sometimes */
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(healthy_nodes_are_clean),
        TEST(silence_is_no_evidence),
        TEST(stale_leader_counts_after_a_timeout),
        TEST(leader_change_is_no_split_brain),
        TEST(two_leaders_of_one_term),
        TEST(histories_that_differ_are_a_dual_commit),
        TEST(memberships_that_differ_at_one_index),
        TEST(other_cluster_at_a_known_address),
        TEST(older_generation_gives_way),
        TEST(minority_of_states_gives_way),
        TEST(first_difference_is_looked_for),
        TEST(two_processes_of_one_node),
        TEST(restart_is_no_clone),
        TEST(node_that_lost_what_it_acknowledged),
        TEST(node_that_counts_itself_in),
        TEST(refused_nodes_are_found),
        TEST(fenced_node_is_named),
        TEST(healthy_nodes_are_never_accused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
