/* A plan file is refused with a sentence, or becomes JSON that, written as YAML again, reads back as the
 * same. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/document/document.h"
#include "fsm/rollout/record/plan.h"
#include "fuzz/fuzz.h"

/* As the command line judges it: whatever the table says, it says it about a line of the file. */
static void judge(const struct document *document)
{
    struct plan_create plan;
    struct arena arena;
    struct bytes faults;
    arena_init(&arena, 16u * DOCUMENT_BYTES_MAX);
    bytes_init(&faults, 0);
    const bool good = document_take(document, document->json, &plan_create_schema, &arena, &plan, &faults);
    CHECK(good == (faults.length == 0), "%zu bytes of faults", faults.length);
    bytes_done(&faults);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    struct error error = {0};
    struct document document, back;
    char *text = NULL;
    enum error_code code =
        document_parse("plan.yaml", (const char *)data, length, &plan_create_schema, &document, &error);
    if (code == ERROR_OK) {
        judge(&document);
        document_done(&document);
    }
    if (document_parse("flags.yaml", (const char *)data, length, &document_any, &document, &error) ==
        ERROR_OK)
        document_done(&document);
    code = document_parse("plan.yaml", (const char *)data, length, NULL, &document, &error);
    if (code != ERROR_OK) {
        check_error(&error, code);
        return 0;
    }
    CHECK(document_write(document.json, &text, &error) == ERROR_OK, "%s", error.message);
    /* What is written may be longer than what was read, so only the bound on size may refuse it. */
    code = document_parse("plan.yaml", text, strlen(text), NULL, &back, &error);
    CHECK(code == ERROR_OK || code == ERROR_TOO_BIG, "%s", error.message);
    if (code == ERROR_OK) {
        CHECK(json_equal(document.json, back.json), "a plan changes on its way:\n%s", text);
        document_done(&back);
    }
    document_done(&document);
    free(text);
    return 0;
}
