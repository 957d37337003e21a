/* A file of flags is refused with a sentence, or each of its rules answers for any context within its bounds. The input
 * is such a file; its members `$context` and `context` are who asks. */
#include <jansson.h>

#include "base/evaluation/compose.h"
#include "base/evaluation/flag_file.h"
#include "base/evaluation/logic.h"
#include "base/evaluation/ofrep.h"
#include "base/evaluation/rule.h"
#include "base/evaluation/snapshot.h"
#include "base/schema/schema.h"
#include "fuzz/fuzz.h"
#include "node/flags/definition.h"

static void evaluate(const json_t *flag, const json_t *context)
{
    struct error error = {0};
    struct logic *logic = NULL;
    const json_t *definition = json_object_get(flag, "definition");
    CHECK(rule_compile(json_object_get(definition, "targeting"), json_object_get(definition, RULE_EVALUATORS),
                       NULL, &logic, &error) == ERROR_OK,
          "%s", error.message);
    if (logic == NULL)
        return;
    struct arena arena;
    arena_init(&arena, LOGIC_ARENA_BYTES);
    const struct logic_subject subject = {.context = context,
                                          .flag_key = json_string_value(json_object_get(flag, "key")),
                                          .wall_s = 1767225600};
    const struct logic_outcome outcome = logic_evaluate(logic, &subject, &arena);
    fuzz_reached("targeting %s", outcome.result != NULL    ? "result"
                                 : outcome.problem != NULL ? "problem"
                                                           : "null");
    arena_done(&arena);
    logic_free(logic);
}

/* Whatever a host composes, it can take apart again after a restart. */
static void compose_on_host(const json_t *text)
{
    json_t *file = json_deep_copy(text);
    const struct host_flags host = flag_file_decompose(file);
    json_t *own = flag_file_compose(file, host);
    const struct host_flags again = flag_file_decompose(own);
    json_t *const all[] = {file, own, host.staged, host.versions, again.staged, again.versions};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        json_decref(all[i]);
}

/* An agent takes the same as the flags of its host, and as what a program asks: there is always an answer. */
static void evaluate_on_host(json_t *file, struct span text)
{
    compose_on_host(file);
    for (uint32_t i = 0; i < 2; i++) {
        struct flag_snapshot *flags = flag_file_compile(file);
        const struct ofrep_question question = {.body = text, .wall_s = 1767225600, .metadata = ""};
        struct bytes out;
        bytes_init(&out, 0);
        const uint32_t status = ofrep_answer(flags, &question, &out);
        CHECK((status == 200 || status == 400) && out.length > 0, "status %u", status);
        bytes_done(&out);
        flag_snapshot_release(flags);
        if (!flag_file_lose_lease(file))
            break;
        CHECK(flag_file_lease_lost(file), "a lease is lost in silence");
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    struct error error = {0};
    json_t *file = NULL, *flags = NULL, *flag;
    size_t i;
    if (length > 65536 || json_parse(span_of(data, length), &file, &error) != ERROR_OK)
        return 0;
    const enum error_code code = definitions_read(file, &flags, &error);
    if (code != ERROR_OK) {
        check_error(&error, code);
    } else {
        const json_t *context = json_object_get(file, "$context");
        json_array_foreach(flags, i, flag)
        {
            evaluate(flag, json_is_object(context) ? context : NULL);
        }
        json_decref(flags);
    }
    evaluate_on_host(file, span_of(data, length));
    json_decref(file);
    return 0;
}
