/* Keys with colons, slashes and spaces stay out of the log until every node can read them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <jansson.h>

#include "base/schema/schema.h"
#include "fsm/fsm.h"

/* @return the level that the command asks for; 0: it is refused */
static uint32_t level_of(const char *name, const char *before, const char *key, const char *after)
{
    const struct command_type *type = command_by_name(name);
    struct error error = {0};
    struct arena arena;
    struct bytes command;
    uint32_t level = 0;
    arena_init(&arena, 65536);
    bytes_init(&command, 0);
    json_t *json = json_loads(arena_printf(&arena, "%s\"%s\"%s", before, key, after), 0, NULL);
    void *body = arena_new(&arena, type->schema->bytes);
    if (schema_from_json(type->schema, json, &arena, body, &error) == ERROR_OK &&
        command_encode(type, "", "o", 1, body, &command, &error) == ERROR_OK)
        level = command_level(command.data, command.length);
    json_decref(json);
    bytes_done(&command);
    arena_done(&arena);
    return level;
}

/* Goal: a leader below level 3 refuses such a key in any command, since older builds couldn't decode it.
 * Method: the level that each command carries from its encoding on. */
static void wide_keys_need_level_3(void **state)
{
    static const struct {
        const char *name, *before, *after;
    } rows[] = {
        {"flag.define", "{\"type\": \"bool\", \"default\": true, \"key\": ", "}"},
        {"flag.set", "{\"value\": true, \"key\": ", "}"},
        {"flags.set", "{\"changes\": [{\"value\": 1, \"key\": \"a\"}, {\"value\": 1, \"key\": ", "}]}"},
        {"flags.import", "{\"flags\": [{\"type\": \"bool\", \"definition\": {}, \"key\": ", "}]}"},
        {"flag.unset", "{\"key\": ", "}"},
        {"flag.delete", "{\"reason\": \"r\", \"key\": ", "}"},
        {"switch.define", "{\"name\": \"s\", \"prefix\": ", "}"},
    };
    static const char *const wide[] = {"a:b", "a/b", "a b"}, *const refused[] = {" a",  "/a",     "a=b",
                                                                                 "a,b", "a\\\"b", "a%20b"};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_in_range(level_of(rows[i].name, rows[i].before, "a.b", rows[i].after), 1, 2);
        for (size_t j = 0; j < sizeof wide / sizeof wide[0]; j++)
            assert_int_equal(level_of(rows[i].name, rows[i].before, wide[j], rows[i].after), 3);
        for (size_t j = 0; j < sizeof refused / sizeof refused[0]; j++)
            assert_int_equal(level_of(rows[i].name, rows[i].before, refused[j], rows[i].after), 0);
    }
    assert_int_equal(level_of("switch.define", "{\"all\": true, \"name\": ", "a:b", "}"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(wide_keys_need_level_3)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
