/* Who may use a restored cluster if today's state is lost. Otherwise, see fsm_keep_access(). */
#pragma once

#include "base/error.h"

struct fsm;

/** Revokes all tokens but those with no other roles than client, agent, scraper and alertmanager.
 * @param self  a state after fsm_disown() */
enum error_code fsm_revoke_people(struct fsm *self, struct error *error) MUST_USE;
