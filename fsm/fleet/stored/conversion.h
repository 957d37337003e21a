/* Ends the restarts of level 7, and makes plans of their records. */
#pragma once

#include "fsm/fleet/stored/restart_record.h"

/** Has the plans look at these hosts, which may have given up their slots. */
void older_release_hosts(struct apply *apply, const struct older_restart *restart, const char **host_ids,
                         size_t count);
void older_end_turns(struct apply *apply, const struct older_restart *restart);
/** Ends the restart's turns, and deletes its record. */
void older_drop(struct apply *apply, const struct older_restart *restart);
/** Converts the artifact's restarts to plans. @param artifact NULL: a few restarts of any artifacts */
void older_convert(struct apply *apply, const char *artifact);
