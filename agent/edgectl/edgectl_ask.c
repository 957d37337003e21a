/* Sends edgectl's requests to the agent on this host. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "agent/edgectl/edgectl.h"
#include "base/check.h"
#include "base/net/http_call.h"
#include "base/schema/schema.h"

/* Not fuzzed. Input: the answers of the agent on the same host */

#define REQUEST_MS      60000u
#define POLL_REQUEST_MS 5000u

static struct curl_slist *set_file(CURL *curl, const struct edgectl_question *question)
{
    struct curl_slist *headers = NULL;
    struct stat status;
    if (!question->file)
        return NULL;
    if (fstat(fileno(question->file), &status) == 0 && S_ISREG(status.st_mode))
        curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)status.st_size);
    curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(curl, CURLOPT_READDATA, question->file);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, 0L); /* as long as the disk needs */
    if (question->signature[0])
        http_call_header(&headers, "X-Signature: %s", question->signature);
    http_call_header(&headers, "Expect:");
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    return headers;
}

/** @return the status; 0 after a sentence: there is no answer */
static long perform(const struct edgectl *self, const struct edgectl_question *question, struct bytes *text)
{
    char url[EDGECTL_PATH_BYTES + 16];
    long status = 0;
    char *sent = question->body ? json_dumps(question->body, JSON_COMPACT) : NULL;
    json_decref(question->body);
    snprintf(url, sizeof url, "http://edged%s", question->path);
    CURL *curl = http_call_prepare(
        NULL, &(struct http_call){.url = url,
                                  .socket = self->socket,
                                  .body = sent ? span_text(sent) : (struct span){0},
                                  .timeout_ms = question->is_poll ? POLL_REQUEST_MS : REQUEST_MS,
                                  .answer = text});
    struct curl_slist *headers = set_file(curl, question);
    const CURLcode result = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (result != CURLE_OK && !question->is_poll)
        fprintf(
            stderr,
            "edgectl: the agent doesn't answer at %s: %s; is edged running, and may you open this socket?\n",
            self->socket, curl_easy_strerror(result));
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    free(sent);
    return result == CURLE_OK ? status : 0;
}

void edgectl_print_refusal(const struct edgectl *self, const char *why)
{
    fprintf(stderr, "edgectl: %s%s%s\n", self->file ? self->file : "", self->file ? ": " : "", why);
}

enum exit edgectl_ask_question(const struct edgectl *self, const struct edgectl_question *question,
                               json_t **out)
{
    struct error error = {0};
    json_t *answer = NULL;
    SCOPED_BYTES(text, 0);
    const long status = perform(self, question, &text);
    enum exit exit = status == 0 ? EXIT_SILENT : EXIT_DONE;
    if (exit == EXIT_DONE && (json_parse(bytes_span(&text), &answer, &error) != ERROR_OK || status >= 300)) {
        const char *detail = json_string_value(json_object_get(answer, "detail"));
        edgectl_print_refusal(self, detail ? detail : "the agent's answer can't be read");
        json_decref(answer);
        exit = EXIT_FAILED;
    }
    if (exit == EXIT_DONE)
        *out = answer;
    return exit;
}

enum exit edgectl_ask(const struct edgectl *self, const char *path, json_t *body, json_t **out)
{
    return edgectl_ask_question(self, &(struct edgectl_question){.path = path, .body = body}, out);
}

const char *edgectl_text(const json_t *json, const char *name)
{
    const char *text = json_string_value(json_object_get(json, name));
    return text ? text : "-";
}

bool edgectl_printed_as_json(const struct edgectl *self, const json_t *json)
{
    if (!self->json)
        return false;
    (void)json_dumpf(json, stdout, JSON_INDENT(2));
    putchar('\n');
    return true;
}
