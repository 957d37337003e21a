/* The leader's care for the membership where it can't succeed, with a clock of its own: Raft and the log are
 * played, so that a handover times out each time and a minute passes at once. What succeeds is tested with
 * real nodes (tests/e2e/cluster/test_membership.py). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#define consensus_transfer      played_transfer
#define consensus_member_remove played_remove
#define change_by_node          played_change
#define state_view              played_view
#define state_view_close        played_view_close
#define view_member_change      played_member_change
#include "node/membership/membership.c" /* NOLINT(bugprone-suspicious-include) */

#define SELF  1u
#define THIRD 3u

typedef void transfer_done_fn(void *context, uint64_t new_leader, uint64_t new_term,
                              const struct error *error);

static struct {
    uint64_t now_ms, removed_id;
    unsigned transfers, removals, changes;
    char command[64], detail[1024];
    bool refuses; /* the state machine, every command */
    struct member_change open;
    transfer_done_fn *transferred; /* a handover is under way */
    void *context;
} played;

static uint64_t played_ms(void *context)
{
    (void)context;
    return played.now_ms;
}

enum error_code played_transfer(struct consensus *self, uint64_t node_id, transfer_done_fn *done,
                                void *context, struct error *error)
{
    (void)self, (void)node_id, (void)error;
    played.transfers++;
    played.transferred = done;
    played.context = context;
    return ERROR_OK;
}

enum error_code played_remove(struct consensus *self, uint64_t node_id, consensus_done_fn *done,
                              void *context, struct error *error)
{
    (void)self, (void)done, (void)context, (void)error;
    played.removals++;
    played.removed_id = node_id;
    return ERROR_OK;
}

void played_change(struct service *self, struct own_command command, const char *request_id,
                   service_done_fn *done, void *context)
{
    const struct member_change_outcome *ended =
        command.type == &member_change_outcome_command ? command.body : NULL;
    struct outcome outcome = {.code = played.refuses ? RESULT_INVALID : RESULT_OK};
    (void)self, (void)request_id;
    played.changes++;
    snprintf(played.command, sizeof played.command, "%s", command.type->name);
    snprintf(played.detail, sizeof played.detail, "%s", ended ? ended->detail : "");
    if (ended)
        played.open.index = 0;
    done(context, &outcome);
}

struct view *played_view(struct state *self)
{
    (void)self;
    return NULL;
}

void played_view_close(struct state *self, struct view *view)
{
    (void)self, (void)view;
}

enum error_code played_member_change(struct view *self, uint64_t index, struct arena *arena,
                                     struct member_change *out, struct error *error)
{
    (void)self, (void)index, (void)arena;
    *out = played.open;
    return played.open.index ? ERROR_OK : error_set(error, ERROR_NOT_FOUND, "none is open");
}

struct fixture {
    struct service service;
    struct config config;
    struct membership *membership;
};

static int set_up(void **state)
{
    static const char *const names[] = {"n1", "n2", "n3"};
    struct fixture *self = calloc(1, sizeof *self);
    struct service *service = &self->service;
    memset(&played, 0, sizeof played);
    played.now_ms = 1000000;
    service->config = &self->config;
    service->clock.monotonic_ms = played_ms;
    service->now.node_id = SELF;
    service->now.term = 1;
    service->now.member_count = service->members.count = 3;
    for (uint32_t i = 0; i < 3; i++) {
        service->now.members[i] =
            (struct consensus_member){.node_id = i + 1, .role = MEMBER_VOTER, .connected = true};
        service->members.rows[i].node_id = i + 1;
        service->members.rows[i].role = MEMBER_VOTER;
        snprintf(service->members.rows[i].name, sizeof service->members.rows[i].name, "%s", names[i]);
    }
    self->membership = membership_open(service);
    *state = self;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *self = *state;
    membership_close(self->membership);
    free(self);
    return 0;
}

/** A turn each 100 ms; a handover ends in the turn after the one in which it began: not in time. */
static void turns(struct fixture *self, uint64_t ms)
{
    for (uint64_t end = played.now_ms + ms; played.now_ms < end; played.now_ms += 100) {
        transfer_done_fn *done = played.transferred;
        struct error error = {0};
        played.transferred = NULL;
        error_set(&error, ERROR_TIMEOUT, "the successor did not take office");
        if (done)
            done(played.context, 0, 0, &error);
        membership_turn(self->membership);
    }
}

/* Goal: a leader that nobody relieves isn't demoted, and the asker hears why; writes don't pause for ever.
 * Method: let each handover time out; meanwhile the leader is elected again. */
static void a_leader_that_cannot_hand_over_gives_up(void **state)
{
    struct fixture *self = *state;
    played.open = (struct member_change){
        .index = 7, .kind = MEMBER_CHANGE_DEMOTE, .node_id = SELF, .member = "n1", .reason = "trial"};
    turns(self, FINISH_MS / 2);
    assert_true(played.transfers > 1);
    assert_int_equal(played.changes, 0);
    self->service.now.term++;
    turns(self, FINISH_MS / 2 + 2000);
    assert_string_equal(played.command, "member.change.outcome");
    assert_non_null(strstr(played.detail, "the successor did not take office"));
    unsigned transfers = played.transfers;
    turns(self, FINISH_MS);
    assert_int_equal(played.transfers, transfers);
    assert_int_equal(played.changes, 1);
}

/* Goal: a standby that was let in, never recorded, and is silent for good leaves its address to others; one
 * that was let in just now, or is heard, or votes, stays. */
static void a_silent_standby_without_a_record_is_taken_out(void **state)
{
    struct fixture *self = *state;
    struct consensus_member *ghost = &self->service.now.members[2];
    self->service.members.count = 2;
    ghost->heard_ms = UINT64_MAX;
    turns(self, 3 * GHOST_MS); /* a voter */
    ghost->role = MEMBER_STANDBY;
    ghost->heard_ms = 10;
    turns(self, 3 * GHOST_MS); /* heard */
    ghost->heard_ms = UINT64_MAX;
    turns(self, GHOST_MS - 1000); /* just now */
    assert_int_equal(played.removals, 0);
    turns(self, 2000);
    assert_int_equal(played.removals, 1);
    assert_int_equal(played.removed_id, THIRD);
}

/* Goal: what the state machine refuses for good isn't asked again and again, and holds up nothing else. */
static void a_removed_member_is_not_recorded_again(void **state)
{
    struct fixture *self = *state;
    self->service.members.rows[2].removed = true;
    played.refuses = true;
    turns(self, 10000);
    assert_int_equal(played.changes, 0);
    self->service.members.rows[1].role = MEMBER_STANDBY; /* in the state; it votes */
    turns(self, 100);
    assert_string_equal(played.command, "member.sync");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_leader_that_cannot_hand_over_gives_up, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_silent_standby_without_a_record_is_taken_out, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_removed_member_is_not_recorded_again, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
