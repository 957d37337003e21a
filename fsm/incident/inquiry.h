/* What the functions of the checks work with. */
#pragma once

#include "fsm/fleet/host.h"
#include "fsm/incident/checks.h"
#include "fsm/rollout/record/plan.h"

struct inquiry {
    struct reader reader;
    const struct incident *incident;
    bool cut_off;
    const char *sick; /* see checks_evaluate() */
    const uint64_t *tally;
    uint64_t now_ms;
    struct audit_anchor anchor;          /* what the trail has lost to prunes */
    struct arena *arena;                 /* inquiry_each() gives each thing its own */
    struct arena *kept;                  /* of `sum` */
    struct arena last_record, last_plan; /* a check may read more of them than one arena holds */
    struct finding sum;                  /* of the check at work */
    uint32_t count;                      /* findings with the sum's answer */
};

/** A text in the inquiry's arena. */
#define SAY(inquiry, ...) arena_printf((inquiry)->arena, __VA_ARGS__)

/** Adds a finding to the check's answer; its texts are copied. */
void inquiry_add(struct inquiry *self, struct finding finding);
/** The check's answer, or one that is none. The next check begins empty. */
struct finding inquiry_take(struct inquiry *self);
typedef void inquiry_thing_fn(struct inquiry *self, const char *name, void *context);
/** Visits the attached things of one kind. */
void inquiry_each(struct inquiry *self, enum thing kind, inquiry_thing_fn *visit, void *context);
/** Adds that the check is met by the reference of this name. @return false: there is none */
bool inquiry_reference(struct inquiry *self, const char *name, const char *lead);
/** "autonomy incident attach --incident 7 WHAT" */
const char *inquiry_attach_command(struct inquiry *self, const char *what);

/** Reads an attached plan. @return false after adding that nothing is known of it */
bool inquiry_plan(struct inquiry *self, const char *plan_id, struct plan *out);
/** Reads another plan of its artifact. @param out  holds until the next call */
bool inquiry_other_plan(struct inquiry *self, const char *plan_id, struct plan *out);
/** A time of a plan by the wall clock, whichever reader has read it. */
uint64_t inquiry_plan_time(const struct inquiry *self, uint64_t time_ms);
/** "PLAN/STAGE": the resource of the records about its last opened stage. */
const char *inquiry_stage_resource(struct inquiry *self, const struct plan *plan);
/** @param host  NULL: the node has no agent, or was removed */
typedef void inquiry_host_fn(void *context, const struct plan_node *node, const struct host *host);
/** Visits the plan's share of CHECK_HOSTS_MAX of its nodes in one state. @return how many are left */
uint64_t inquiry_hosts(struct inquiry *self, const struct plan *plan, enum node_state state,
                       inquiry_host_fn *visit, void *context);
/** Is any host of the whole fleet so? If none is, those that weren't visited aren't. */
bool inquiry_fleet_has(const struct inquiry *self, enum host_health health);

/** @param out  its texts hold until the next record is read, also by the two functions below */
bool inquiry_record(struct inquiry *self, uint64_t seq, struct audit_record *out);
/** The newest record of something that was done to the resource. @return false: none is in sight */
bool inquiry_last(struct inquiry *self, const char *resource, const char *event_name,
                  struct audit_record *out);
/** The same; 0: none is. */
uint64_t inquiry_last_seq(struct inquiry *self, const char *resource, const char *event_name);

/** Some names, and how many there are. */
#define NAMES_SHOWN_MAX 5u
struct name_list {
    uint64_t count, shown;
    char text[NAMES_SHOWN_MAX * (NAME_BYTES_MAX + 2u)];
};
void names_add(struct name_list *self, const char *name);
/** "a1, a2 and 7 more" */
const char *names_text(const struct name_list *self, struct arena *arena);

/* The checks with a file of their own. */
void check_stopped(struct inquiry *self);
void check_told(struct inquiry *self);
void check_fixed(struct inquiry *self);
void check_quiet(struct inquiry *self);
