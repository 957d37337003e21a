/* Lets a view carry what its node has heard from hosts (fsm/attention/pulses.h), so that all parts of one answer judge by the same. */
#pragma once

struct pulses;
struct view;

/** @param pulses  borrowed until the view is closed; may be NULL */
void view_set_pulses(struct view *self, const struct pulses *pulses);
/** @return NULL: only the records are known */
const struct pulses *view_pulses(const struct view *self);
