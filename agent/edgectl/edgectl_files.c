/* Commands that look at the files of the versions in use. The agent compares them; here is what people see of it. */
#include <curl/curl.h>
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/edgectl/edgectl.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"

#define REPAIR_POLLS_MAX 300 /* a minute: a version that is coming up is waited for */

/** Asks about the files of one artifact. @param what  "verify" or "manifest" */
static enum exit ask_about(const struct edgectl *self, const char *what, const char *name, json_t **out)
{
    char path[EDGECTL_PATH_BYTES], *escaped = curl_easy_escape(NULL, name, 0);
    CHECK(escaped, "out of memory");
    snprintf(path, sizeof path, "/v1/%s?name=%s", what, escaped);
    curl_free(escaped);
    return edgectl_ask(self, path, NULL, out);
}

/** The same of NAME, or of all that have a version in use. One that can't be answered doesn't keep back the others.
 * @param list  gets the answers */
static enum exit ask_about_all(const struct edgectl *self, const char *what, json_t *list)
{
    json_t *status, *answer;
    enum exit exit;
    if (self->words[1]) {
        exit = ask_about(self, what, self->words[1], &answer);
        if (exit == EXIT_DONE)
            (void)json_array_append_new(list, answer);
        return exit;
    }
    exit = edgectl_ask(self, "/v1/status", NULL, &status);
    if (exit != EXIT_DONE)
        return exit;
    const json_t *all = json_object_get(status, "artifacts");
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *artifact = json_array_get(all, i);
        if (!json_is_string(json_object_get(artifact, "version")))
            continue;
        const enum exit one = ask_about(self, what, edgectl_text(artifact, "name"), &answer);
        if (one == EXIT_DONE)
            (void)json_array_append_new(list, answer);
        else
            exit = one;
    }
    json_decref(status);
    return exit;
}

static bool is_unlocked(const json_t *artifact)
{
    return json_is_string(json_object_get(artifact, "unlocked_until"));
}

/* --- verify --- */

static void print_differences(const json_t *artifact)
{
    const json_t *differences = json_object_get(artifact, "differences");
    const size_t count = json_array_size(differences);
    printf("%s %s %s", edgectl_text(artifact, "name"), edgectl_text(artifact, "version"),
           count == 0 ? "is as it was unpacked" : "isn't as it was unpacked");
    if (is_unlocked(artifact))
        printf("; it is unlocked until %s", edgectl_text(artifact, "unlocked_until"));
    putchar('\n');
    for (size_t i = 0; i < count; i++) {
        const json_t *one = json_array_get(differences, i);
        printf("  %s  %s\n", edgectl_text(one, "fault"), edgectl_text(one, "path"));
    }
    if (count > 0 && !is_unlocked(artifact))
        puts("  mend it: edgectl doctor --repair");
}

enum exit edgectl_verify(const struct edgectl *self)
{
    json_t *all = json_array();
    enum exit exit = ask_about_all(self, "verify", all);
    for (size_t i = 0; exit == EXIT_DONE && i < json_array_size(all); i++)
        if (json_array_size(json_object_get(json_array_get(all, i), "differences")) > 0)
            exit = EXIT_FAILED;
    json_t *answer = json_pack("{s:b, s:o}", "intact", exit == EXIT_DONE, "artifacts", all);
    if ((exit == EXIT_DONE || json_array_size(all) > 0) && !edgectl_printed_as_json(self, answer)) {
        for (size_t i = 0; i < json_array_size(all); i++)
            print_differences(json_array_get(all, i));
        if (json_array_size(all) == 0)
            puts("no artifact has a version in use");
    }
    json_decref(answer);
    return exit;
}

/* --- run --- */

/** @return whether the version's own files are what they were; links from elsewhere don't matter to a program */
static bool may_run(const json_t *artifact)
{
    const json_t *differences = json_object_get(artifact, "differences");
    for (size_t i = 0; !is_unlocked(artifact) && i < json_array_size(differences); i++) {
        const json_t *one = json_array_get(differences, i);
        if (strcmp(edgectl_text(one, "kind"), "file") != 0)
            continue;
        fprintf(stderr, "edgectl: %s %s; `edgectl doctor --repair` puts it back\n", edgectl_text(one, "path"),
                strcmp(edgectl_text(one, "fault"), "missing") == 0 ? "is missing" : "was changed");
        return false;
    }
    return true;
}

static void become(const json_t *artifact, char **program)
{
    SCOPED_BYTES(path, 0);
    if (program[0][0] != '/')
        bytes_printf(&path, "%s/", edgectl_text(artifact, "folder"));
    bytes_append(&path, program[0], strlen(program[0]) + 1);
    program[0] = (char *)path.data;
    if (setenv("EDGED_ARTIFACT", edgectl_text(artifact, "name"), 1) == 0 &&
        setenv("EDGED_VERSION", edgectl_text(artifact, "version"), 1) == 0 &&
        setenv("PYTHONDONTWRITEBYTECODE", "1", 0) == 0 &&
        setenv("EDGED_DATA", edgectl_text(artifact, "data"), 1) == 0)
        (void)execv(program[0], program);
    fprintf(stderr, "edgectl: %s can't be started: %s%s\n", program[0], strerror(errno),
            errno == ENOENT   ? "; name a program by its path within the artifact, such as bin/tool"
            : errno == EACCES ? "; is it executable, and may you read the agent's folder?"
                              : "");
}

enum exit edgectl_run(const struct edgectl *self)
{
    json_t *artifact;
    const enum exit exit = ask_about(self, "verify", self->words[1], &artifact);
    if (exit != EXIT_DONE)
        return exit;
    if (may_run(artifact))
        become(artifact, self->program);
    json_decref(artifact);
    return EXIT_FAILED;
}

/* --- doctor --- */

/** A line as `sha256sum -c` reads it: a backslash in a name is written twice, and announced by one. */
static void print_sum(const json_t *file)
{
    const char *path = edgectl_text(file, "path");
    printf("%s%s  ", strchr(path, '\\') ? "\\" : "", edgectl_text(file, "sha256"));
    for (; *path; path++) {
        if (*path == '\\')
            putchar('\\');
        putchar(*path);
    }
    putchar('\n');
}

static enum exit print_manifest(const struct edgectl *self)
{
    json_t *all = json_array();
    const enum exit exit = ask_about_all(self, "manifest", all);
    json_t *answer = json_pack("{s:o}", "artifacts", all);
    if (exit != EXIT_SILENT && !edgectl_printed_as_json(self, answer))
        for (size_t i = 0; i < json_array_size(all); i++) {
            const json_t *files = json_object_get(json_array_get(all, i), "files");
            for (size_t k = 0; k < json_array_size(files); k++)
                print_sum(json_array_get(files, k));
        }
    json_decref(answer);
    return exit;
}

/** Waits until the agent has gone through the files. @param still  gets the paths that differ all the same */
static enum exit wait_for_repair(const struct edgectl *self, const char *name, json_t *still)
{
    for (int i = 0;; i++) {
        json_t *artifact;
        const enum exit exit = ask_about(self, "verify", name, &artifact);
        if (exit != EXIT_DONE)
            return exit;
        const json_t *differences = json_object_get(artifact, "differences");
        const bool done = i == REPAIR_POLLS_MAX || !json_is_true(json_object_get(artifact, "repairing"));
        for (size_t k = 0; done && k < json_array_size(differences); k++)
            (void)json_object_set_new(still, edgectl_text(json_array_get(differences, k), "path"),
                                      json_true());
        json_decref(artifact);
        if (done)
            return EXIT_DONE;
        clock_sleep(EDGECTL_POLL_MS);
    }
}

/** @param before  how its files were; @param put_back, left  get their paths */
static enum exit repair_one(const struct edgectl *self, const json_t *before, json_t *put_back, json_t *left)
{
    const json_t *differences = json_object_get(before, "differences");
    json_t *still = json_object();
    const enum exit exit = is_unlocked(before) || json_array_size(differences) == 0
                               ? EXIT_DONE
                               : wait_for_repair(self, edgectl_text(before, "name"), still);
    for (size_t i = 0; !is_unlocked(before) && exit == EXIT_DONE && i < json_array_size(differences); i++) {
        json_t *path = json_object_get(json_array_get(differences, i), "path");
        (void)json_array_append(json_object_get(still, json_string_value(path)) ? left : put_back, path);
    }
    json_decref(still);
    return exit;
}

static void print_repair(const json_t *before, const json_t *put_back, const json_t *left)
{
    for (size_t i = 0; i < json_array_size(put_back); i++)
        printf("put back: %s\n", json_string_value(json_array_get(put_back, i)));
    for (size_t i = 0; i < json_array_size(left); i++)
        printf("can't be put back: %s; the agent's log says why\n",
               json_string_value(json_array_get(left, i)));
    for (size_t i = 0; i < json_array_size(before); i++)
        if (is_unlocked(json_array_get(before, i)))
            printf("left alone: %s is unlocked until %s\n", edgectl_text(json_array_get(before, i), "name"),
                   edgectl_text(json_array_get(before, i), "unlocked_until"));
    if (json_array_size(put_back) + json_array_size(left) == 0)
        puts("nothing to put back");
    putchar('\n');
}

/** @param done  gets `put_back` and `left` */
static enum exit repair(const struct edgectl *self, json_t *done)
{
    json_t *before = json_array(), *put_back = json_array(), *left = json_array(), *answer;
    enum exit exit = ask_about_all(self, "verify", before);
    if (exit != EXIT_SILENT && edgectl_ask(self, "/v1/repair", json_object(), &answer) == EXIT_DONE)
        json_decref(answer);
    for (size_t i = 0; exit != EXIT_SILENT && i < json_array_size(before); i++) {
        const enum exit one = repair_one(self, json_array_get(before, i), put_back, left);
        exit = one == EXIT_DONE ? exit : one;
    }
    if (exit != EXIT_SILENT && !self->json)
        print_repair(before, put_back, left);
    if (exit == EXIT_DONE && json_array_size(left) > 0)
        exit = EXIT_FAILED;
    (void)json_object_set_new(done, "put_back", put_back);
    (void)json_object_set_new(done, "left", left);
    json_decref(before);
    return exit;
}

static void print_check(const json_t *check)
{
    const bool ok = json_is_true(json_object_get(check, "ok"));
    printf("%-7s %s: %s\n", ok ? "ok" : "not ok", edgectl_text(check, "name"), edgectl_text(check, "detail"));
    if (!ok)
        printf("        mend it: %s\n", edgectl_text(check, "mend"));
}

enum exit edgectl_doctor(const struct edgectl *self)
{
    json_t *doctor;
    if (self->manifest)
        return print_manifest(self);
    json_t *done = json_object();
    const enum exit repaired = self->repair ? repair(self, done) : EXIT_DONE;
    enum exit exit = repaired == EXIT_SILENT ? repaired : edgectl_ask(self, "/v1/doctor", NULL, &doctor);
    if (exit == EXIT_DONE) {
        const json_t *checks = json_object_get(doctor, "checks");
        exit = json_is_true(json_object_get(doctor, "healthy")) ? repaired : EXIT_FAILED;
        (void)json_object_update(doctor, done);
        if (!edgectl_printed_as_json(self, doctor))
            for (size_t i = 0; i < json_array_size(checks); i++)
                print_check(json_array_get(checks, i));
        json_decref(doctor);
    }
    json_decref(done);
    return exit;
}
