/* A flag's value and definition in an environment other than production (fsm/environment.h).
 *
 * A flag that is read by a scoped name is the shared flag with what that environment has of its own. Versions, undo steps, staged changes and audit
 * records go by that name, so they are separate too.
 *
 *   'm' "value/" environment "/" key    its value and definition there, and who set them */
#pragma once

#include "fsm/environment.h"
#include "fsm/flags/flag.h"

bool flag_environment_key_is(struct span key);
/** Turns a shared flag into the one with this scoped name. */
void flag_environment_enter(struct reader reader, const char *name, struct arena *arena, struct flag *flag);
/** Gives a scoped flag today's shared parts, and production's value if it `follows`. */
void flag_environment_refresh(struct reader reader, struct arena *arena, struct flag *flag);
void flag_environment_write(struct apply *apply, const struct flag *flag);
/** Does its environment's own definition count? */
bool flag_has_own_rules(const struct flag *flag);
/** Does a value that production has set hide its definition? The same definition as its own would then change it. */
bool flag_has_productions_value(const struct flag *flag);
/** @param request  with a scoped key  @param before  NULL: there is no such flag */
struct flag_obstacle flag_environment_find_obstacle(const struct flag_define *request,
                                                    const struct flag *before, struct arena *arena);
/** Notes that the flag's definition, which is the request's, is its environment's own. */
void flag_environment_give_rules(const struct flag_define *request, struct arena *arena, struct flag *flag);
/** Has a value ever been set in this environment? If not, all its flags are production's. */
bool flag_environment_is_used(struct reader reader, const char *environment);
/** Was this flag's? @param name  scoped */
bool flag_environment_has_record(struct reader reader, const char *name);

/** The flag's definition changes, so its staged changes end everywhere. @param is_deleted  its values go too */
void flag_environments_end(struct apply *apply, const char *key, bool is_deleted);
/** For a new declaration. @return false after a refusal */
bool flag_environments_follow(struct apply *apply, const struct environments *before,
                              const struct environments *after);
