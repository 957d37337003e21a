/* A plan's part of its artifact's budget, as the store has it. gates/budget.h has the rules. */
#pragma once

#include <stdint.h>

#include "base/schema/schema.h"

/** What has come of a switch that a plan ordered. A host has a slot in at most one plan of an artifact. */
enum slot {
    SLOT_NONE,
    /* The host is out: */
    SLOT_SWITCHING,
    SLOT_RECALLED, /* its offer was withdrawn, and it has yet to say whether it had begun */
    SLOT_DOWN,
    SLOT_LOST, /* it went silent, which holds up only the operation that switched it */
    /* The host isn't out: */
    SLOT_EXCUSED,   /* it doesn't serve; but it didn't before either, or an operator has continued past it */
    SLOT_PARKED,    /* it has the offer and waits for its window, a hold or a free slot */
    SLOT_AWAY,      /* it has the offer, hasn't begun, and doesn't answer */
    SLOT_PREPARING, /* it serves, and has let a rollback pass while it downloads or checks */
    SLOT_COUNT
};

/** A host's claim to a slot, and the waiting list that it joins when it gets none. */
enum claim {
    CLAIM_NONE,
    CLAIM_SERVING,
    CLAIM_OUT,  /* it is out already, so moving it takes no further slot */
    CLAIM_DEAD, /* in a rollback: it has nothing to lose */
    /* Only lists; the host waits for a partner under one_per: */
    CLAIM_PARTNER,      /* and is in its stage's queue, or in the wave's */
    CLAIM_PARTNER_LATE, /* and is in neither */
    CLAIM_COUNT
};

struct node_budget {
    uint32_t slot;
    bool was_down;              /* before this switch, and not because of us */
    bool had_no_stake;          /* in this switch, whatever had taken it down */
    bool failed_while_sick;     /* so its last failure is no evidence, also after it recovers */
    bool was_crashing;          /* before this switch, whether up or down at that moment */
    bool was_up;                /* before its turn in a rollback. */
    uint64_t failing;           /* enum failing, at that moment */
    bool had_requests;          /* it was up, and in use; only level 7 reads this */
    bool is_silent;             /* or gone; only if budget_counts_hosts() */
    bool is_overdue;            /* likewise; see struct host */
    uint32_t list;              /* enum claim */
    uint64_t list_stage, group; /* where it waits */
    uint64_t since_ms;          /* the moment of its last change of slot, unless that began a switch */
    uint64_t passed_over_ms;    /* the moment since which it is in no stage (hosts/guard_sick.c) */
    /* For a stage's deadline. Since level 8: */
    bool awaits_turn;
    uint64_t waited_ms; /* until when it last did; 0: it never has */
    bool has_given_way; /* it has been SLOT_PREPARING in its plan's rollback */
};

/** What other plans and a restart take from one plan's budget. */
struct budget_others {
    uint64_t switching, down;
    uint64_t limit;  /* the smallest of the other plans of its undo; 0: none */
    bool goes_later; /* another plan of its undo goes first, or is stalled */
    bool is_moving;  /* any host of the artifact is switching, also in another scope */
};

struct plan_budget {
    uint64_t slots[SLOT_COUNT];
    uint64_t silent, overdue;    /* hosts with `is_silent`, and with `is_overdue` */
    uint64_t changed_ms;         /* when a slot last changed, or a survey ended */
    uint64_t look_ms;            /* when to check on the hosts that are switching; 0: never */
    struct budget_others others; /* as of the last lineup, if hosts were waiting */
    uint64_t excused_ms;         /* the moment at which an operator last continued past hosts that are out */
    uint64_t surveyed_ms;        /* one_per trusts only answers to questions from then on */
    bool is_surveying;           /* not all hosts have been asked yet */
    bool despite_one_per;
    const char *served; /* the last host taken from a list; searching behind it skips deleted keys */
    /* Of its rollback: */
    bool is_paused;
    uint64_t undo;            /* the entry that rolled it back together with other plans; 0: none did */
    uint64_t arrived_ms;      /* the moment at which the first host served its destination; 0: none has */
    const char *canary;       /* serving hosts wait for this host, */
    uint64_t canary_ms;       /* until then; 0: until its switch ends */
    const char *failed;       /* the first host, if it hasn't come up and no other has since */
    bool has_given_up;        /* its agent says so */
    bool failed_was_down;     /* before its try, so a serving host may try next */
    const char *spared;       /* the last host that serves; no serving host gets a turn meanwhile */
    uint64_t despite_down_ms; /* hosts that have been down since this moment spare no other */
    uint64_t sick_tries;      /* first hosts that were down before their try, and have stayed so */
    bool despite_drain, despite_window;
    bool may_rescue;     /* hosts may return to its version (wanted/rescue.h) */
    bool can_rescue;     /* and a stranded host has an agent that will ask to return */
    uint64_t wary_ms;    /* until when half of its hosts then stay behind; 0: they don't */
    uint64_t doubted_ms; /* since when stranded hosts return to its version; 0: they don't */
    bool is_final;       /* its version must never start again */
    bool has_default;    /* an ordinary plan that began, or began to go back, at level 8 or later */
};

extern const struct schema node_budget_schema, plan_budget_schema;
