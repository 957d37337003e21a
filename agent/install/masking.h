/* Masks what an artifact's commands have printed, before the core sees it. So no report, journal or log of the agent has the secrets. */
#pragma once

struct unit;
struct unit_event;

/** Uses the `environment_file` of the loaded version, and of the one that the current action is about. */
void masking_clean_text(const struct unit *self, char *text);
void masking_clean_event(const struct unit *self, struct unit_event *event);
