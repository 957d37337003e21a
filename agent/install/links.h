/* Links from elsewhere on the host into an artifact: `links: [{from: hooks/pre-commit, to: /srv/repo/.git/hooks/pre-commit}]`.
 *
 * Each leads through `current`, so the one rename that switches the version switches all of them. They are made
 * only below the settings' `install_roots`, and never over something that isn't ours.
 *
 * Threads: the artifact's own. */
#pragma once

#include "agent/settings.h"
#include "base/archive/artifact.h"

/** Whether all links of a version can be made.
 * @param folder   of the artifact
 * @param version  the folder of the version
 * @return ERROR_DENIED: outside of the roots; ERROR_EXISTS: something else is there; ERROR_NOT_FOUND */
enum error_code links_check(const struct edge_settings *settings, const char *folder, const char *version,
                            const struct artifact *artifact, struct error *error) MUST_USE;
/** Takes the places that are free, before anything else is done for the version: of two artifacts that want one place at once
 * only the first gets it.
 * @return ERROR_EXISTS: something else is there */
enum error_code links_claim(const char *folder, const struct artifact *artifact,
                            struct error *error) MUST_USE;
/** Makes those that are missing. What can't be made is in the message; the others are there. */
enum error_code links_make(const struct edge_settings *settings, const char *folder,
                           const struct artifact *artifact, struct error *error) MUST_USE;
/** Shows those that links_make() would make, or can't because something else is there. Any thread may call it.
 * @param visit  gets where the link should be; `fault` is "changed" or "missing" */
void links_look(const char *folder, const struct artifact *artifact,
                void (*visit)(void *context, const char *path, const char *fault), void *context);
/** Removes those of one version that another one doesn't have. @param now  NULL: all of them */
void links_remove(const char *folder, const struct artifact *before, const struct artifact *now);
