/* Masks what an artifact's commands have printed, before the core sees it. So no report, journal or log of the agent has the secrets. */
#pragma once

#include "base/archive/artifact.h"

struct unit;
struct unit_event;

/** Uses the `environment_file` of the loaded version, and of the one that the current action is about. */
void masking_clean_text(const struct unit *self, char *text);
void masking_clean_event(const struct unit *self, struct unit_event *event);
/** Uses the `environment_file` of one version in an artifact's folder. Any thread.
 * @return false: its manifest can't be read, so the text must not be shown */
bool masking_clean_log(const char *folder, const char *sha256, char *text, size_t bytes,
                       char version[ARTIFACT_VERSION_BYTES_MAX + 1]) MUST_USE;
