#include "chaos/model/setup.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"

#define ALL_KINDS 15u

struct setup setup;

static const struct bound {
    const char *name;
    unsigned *value, least, most, usual;
    const char *help;
} bounds[] = {
    {"hosts=", &setup.hosts, 2, HOSTS_MAX, 3, "how many there are"},
    {"limit=", &setup.limit, 1, HOSTS_MAX, 1, "max_parallel"},
    {"releases=", &setup.releases, 0, 3, 1, "how many may happen"},
    {"faults=", &setup.faults, 0, 7, 1,
     "likewise: outages, versions that stop starting, cut links and dead machines"},
    {"commands=", &setup.commands, 0, 7, 1, "likewise: undos, drains, restarts and overrides"},
    {"data=", &setup.data, 0, DATA_RESTORES, 0,
     "1: the first release has no_rollback; 2: leaving it restores data"},
    {"lag=", &setup.lag, 0, 1, 0,
     "1: any report or order can be late; 0: only leases, and the news of a dead machine"},
};

static const struct {
    const char *name, *help;
} variants[VARIANT_COUNT] = {
    [NO_BUDGET] = {"no-budget", "any number of hosts may be out"},
    [COUNT_ALL_DOWN] = {"count-all-down", "every host that is down counts against the limit"},
    [LEASE_PER_PLAN] = {"lease-per-plan", "a new target forgets who is out"},
    [LEASE_ENDS_EARLY] = {"lease-ends-early", "a host stops counting when it first serves"},
    [DRAIN_IS_FREE] = {"drain-is-free", "drained hosts don't count"},
    [SILENT_IS_FREE] = {"silent-is-free", "silent hosts don't count"},
    [NO_WITNESS] = {"no-witness", "a host stops without a witness"},
    [STALE_WITNESS] = {"stale-witness", "an old report is witness enough"},
    [BUSY_WITNESS] = {"busy-witness", "a host with a lease may be a witness"},
    [SILENT_WITNESS] = {"silent-witness", "silent hosts count as tried"},
    [NO_RECHECK] = {"no-recheck", "a host that has recovered follows an order without a lease"},
    [ENDLESS_TURNS] = {"endless-turns", "a host that has failed its turn is stopped again"},
    [DOWN_SKIPS_CANARY] = {"down-skips-canary", "hosts that are down needn't wait for the canary"},
    [NO_DATA_CANARY] = {"no-data-canary", "a one-way move needs no canary"},
    [NO_FALLBACK] = {"no-fallback", "a host that is down tries only the target"},
    [ONE_FALLBACK] = {"one-fallback", "it also tries the newest version that has served, and no other"},
    [LAST_THREE] = {"last-three", "it keeps its fallbacks after the change has ended"},
    [FALLBACK_FIRST] = {"fallback-first", "it may fall back before it has tried the target"},
    [STAY_AWAY] = {"stay-away", "a version that a person or errors withdrew is no fallback"},
    [IGNORE_BARRIER] = {"ignore-barrier", "hosts cross no_rollback"},
    [FALLBACK_RESTORES] = {"fallback-restores", "a fallback may restore data"},
    [BLAME_ANY_FAILURE] = {"blame-any-failure", "a host that was down anyway can fail a release"},
    [NO_OVERRIDE] = {"no-override", "status never advises --despite down"},
    [NO_RETRY] = {"no-retry", "status never advises a retry"},
    [OVERRIDE_LASTS] = {"override-lasts", "an override outlives its change"},
    [AGENT_RETURNS] = {"agent-returns", "after a failed start, an agent goes back without asking"},
    [STRIKE_LATE_NEWS] = {"strike-late-news", "promise 2 holds even if a witness dies after its answer"},
    [STRIKE_ENDED] = {"strike-ended", "promise 1 holds even after the change has ended"},
    [STRIKE_DATA] = {"strike-data", "promise 1 holds even across a one-way move"},
    [STRIKE_OVERRIDE] = {"strike-override", "no advised command leaves a serving host down"},
    [STRIKE_WAIT_BUDGET] = {"strike-wait-budget",
                            "no change waits for a person because the limit is used up"},
    [STRIKE_WAIT_LAST] = {"strike-wait-last", "likewise, because its host is the last one"},
    [STRIKE_WAIT_FAILED] = {"strike-wait-failed", "likewise, because its host has failed its turn"},
    [STRIKE_WAIT_CANARY] = {"strike-wait-canary", "likewise, because its canary is stuck"},
    [PROMISE_STAY_AWAY] = {"promise-stay-away",
                           "a version that a person or errors withdrew never starts again"},
    [EXCUSE_ABSENT] = {"excuse-absent", "promise 2 leaves out silent and drained hosts"},
    [UNSORTED] = {"unsorted", "the search doesn't use the hosts' symmetry"},
};

#define BOUND_COUNT (sizeof bounds / sizeof bounds[0])

void setup_reset(void)
{
    setup = (struct setup){.first_kinds = ALL_KINDS, .later_kinds = ALL_KINDS};
    for (size_t i = 0; i < BOUND_COUNT; i++)
        *bounds[i].value = bounds[i].usual;
}

static bool take_bound(const struct bound *bound, const char *digits)
{
    uint64_t value;
    if (!parse_u64(digits, bound->most, &value) || value < bound->least)
        return false;
    *bound->value = (unsigned)value;
    return true;
}

static bool take_kinds(const char *letters, unsigned *out)
{
    *out = 0;
    for (unsigned kind = 0; kind < strlen(KIND_LETTERS); kind++)
        *out |= strchr(letters, KIND_LETTERS[kind]) != NULL ? 1u << kind : 0;
    return *out != 0 && strspn(letters, KIND_LETTERS) == strlen(letters);
}

/** @return what follows the prefix; NULL: the word has another */
static const char *skip_prefix(const char *word, const char *prefix)
{
    return strncmp(word, prefix, strlen(prefix)) == 0 ? word + strlen(prefix) : NULL;
}

bool setup_take_word(const char *word)
{
    const char *first = skip_prefix(word, "first="), *later = skip_prefix(word, "later=");
    if (first != NULL || later != NULL)
        return first != NULL ? take_kinds(first, &setup.first_kinds) : take_kinds(later, &setup.later_kinds);
    for (size_t i = 0; i < BOUND_COUNT; i++) {
        const char *digits = skip_prefix(word, bounds[i].name);
        if (digits != NULL)
            return take_bound(&bounds[i], digits);
    }
    for (unsigned i = 0; i < VARIANT_COUNT; i++)
        if (strcmp(word, variants[i].name) == 0) {
            setup.variants |= UINT64_C(1) << i;
            return true;
        }
    return false;
}

void setup_print_words(void)
{
    printf("Bounds, with their defaults:\n");
    for (const struct bound *bound = bounds; bound < bounds + BOUND_COUNT; bound++)
        printf("  %s%-*u %s (%u to %u)\n", bound->name, 20 - (int)strlen(bound->name), bound->usual,
               bound->help, bound->least, bound->most);
    printf("  %-20s what the first release may be: good, no start, dies later, errors\n",
           "first=" KIND_LETTERS);
    printf("  %-20s likewise, the others\n\nVariants:\n", "later=" KIND_LETTERS);
    for (unsigned i = 0; i < VARIANT_COUNT; i++)
        printf("  %-20s %s\n", variants[i].name, variants[i].help);
}
