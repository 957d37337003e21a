/* What a host's reports prove about the version of one artifact. Plans ask here; nothing here knows a plan.
 *
 * An artifact with a worker is judged by that worker. Files are judged by their readers: the workers that they name, or all
 * workers on the host. Among several of those, one that was already failing at the offer is left out.
 *
 * Only a worker has an error rate, and each of its processes has its own. A process whose predecessor had traffic is *unrated* until its
 * twentieth request, for at most a minute after it has come up.
 *
 * A question is a log index in the host's row. The first report that has seen that index answers it, so an answer is always
 * newer than its question. Every released agent reports what it has seen. */
#pragma once

#include "fsm/fleet/host.h"

#define EVIDENCE_UNHEALTHY_MS 120000u /* a worker that is unhealthy for this long has failed */
#define EVIDENCE_STEADY_MS    15000u  /* a crashing worker that runs for this long has recovered */
#define EVIDENCE_EXITS_MAX    3u      /* after which a worker on trial has failed */
#define EVIDENCE_UNRATED_MS   60000u
#define EVIDENCE_LOOK_MS 5000u /* between two looks at the peers of a worker that fails nearly everything */

struct peers;

extern const struct schema evidence_schema;

/** Is it of files, whose requests and errors are those of their readers? The agent has no worker either, but is no service. */
bool evidence_has_readers(const struct host_artifact *row);
/** One that was stopped is nobody's reader or neighbour. */
bool evidence_has_active_worker(const struct host_artifact *row);
/** Is the worker with this name one by which the files are judged? */
bool evidence_is_reader(const struct host_told *files, const char *worker);
/** Updates all rows, which already have what the report says.
 * @param may_answer  for each row, whether the report can answer its question
 * @param changed  gets true for each row whose plans must look again */
void evidence_take_report(struct apply *apply, struct host *host, const struct host_report *report,
                          const bool *may_answer, bool *changed);
/** The row has a new order. Only worker processes that start from now on are on trial. */
void evidence_begin_trial(struct apply *apply, const struct host *host, struct host_artifact *row);
/** Asks the host for a fresh report. */
void evidence_ask(struct apply *apply, const char *host_id, const char *artifact);
/** Does the report say that the artifact is up? An agent names a version only while it is healthy. */
bool evidence_says_up(const struct host_told *told);
/** Is it silent, or has it left a question open for so long? @param row  may be NULL */
bool evidence_is_overdue(const struct host *host, const struct host_artifact *row, uint64_t now_ms,
                         uint64_t patience_ms);
/** Is it changing its version, or restarting by order? That is neither silence nor health. */
bool evidence_is_switching(const struct host_artifact *row);
/** Is its own worker unhealthy, or has it just exited? */
bool evidence_is_failing(const struct host_artifact *row, uint64_t now_ms);
/** Was the worker with this name failing when the row got its newest offer? */
bool evidence_was_failing(const struct host_artifact *row, const char *worker);
/** What is wrong with a reader of these files; NULL: nothing. */
const char *evidence_say_trouble(const struct host_artifact *row, struct arena *arena);
/** Its plan has completed, so the worker is no longer being released. */
void evidence_note_proof(struct apply *apply, const char *host_id, const char *artifact);
/** Adds what the workers that judge the artifact had counted at the last recorded report. @return whether any of them counts */
bool evidence_count_requests(const struct host *host, const struct host_artifact *row,
                             struct monitor_counts *sum);
/** Their last minutes before that report. */
struct baseline evidence_find_baseline(const struct host *host, const struct host_artifact *row);
/** The other workers on the host that are unhealthy or have exited within `recent_ms`, unless they are being released. */
uint64_t evidence_count_neighbours(const struct host *host, const struct host_artifact *row, uint64_t now_ms,
                                   uint64_t recent_ms);

/* --- error rates. Below level 8, no worker is unrated, and no evidence is overwhelming --- */

/** Is its worker up, and is it too early to say whether it fails its requests? */
bool evidence_is_unrated(const struct host_artifact *row, uint64_t now_ms);
/** Until when, unless requests come; 0 or the past: it isn't unrated. */
uint64_t evidence_unrated_until_ms(const struct evidence *self);
/** Is it up, not unrated, and not failing? That includes a worker that has no counters or no traffic. */
bool evidence_has_good_rate(const struct host_artifact *row, uint64_t now_ms);
/** Does a worker run there, or has any version ever proven itself? */
bool evidence_has_served(const struct host_artifact *row);
/** When evidence_of_harm() should be asked again, since its peers may have answered; 0: only after a report. */
uint64_t evidence_next_look_ms(const struct evidence *self, uint64_t now_ms);
/** Could its worker's next counts change the record? An agent sees no news in them, so its node has to look. */
bool evidence_awaits_counts(const struct host_artifact *row, uint64_t now_ms);
/** Would these totals of the process on record change it? */
bool evidence_counts_are_news(const struct host_artifact *row, struct rate_counts totals, uint64_t now_ms);

/* --- evidence_harm.c --- */

/** Why the change has failed on the host; NULL: it hasn't. A reader that was failing before the offer can't fail it.
 * @param peers       with the plan of the change
 * @param excused_ms  being unhealthy before this time doesn't count */
const char *evidence_of_harm(const struct host_artifact *row, const struct peers *peers, uint64_t now_ms,
                             uint64_t excused_ms, struct arena *arena);
/** One such reason: a process that has started during the open plan has failed nearly all its requests, and still does. Its predecessor wasn't failing, and counted
 * alike. If it has peers, one of them has had a good window since the switch, and isn't failing now. */
bool evidence_is_overwhelming(const struct host_artifact *row, const struct peers *peers, uint64_t now_ms,
                              struct arena *arena);
/** Call it whenever evidence_of_harm() has found none. If only a peer's good rate is missing for that, it asks some. */
void evidence_ask_peers(struct apply *apply, const struct host_artifact *row, const struct peers *peers);
