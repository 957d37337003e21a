/* Goal: secrets become stars, and harmless text stays.
 * Method: a table of outputs, against one environment file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "agent/worker/mask.h"

static void secrets_become_stars(void **state)
{
    static const char variables[] = "PORT=8080\nUSER=orange\nKEY=orange-0123456789\nURL=db://"
                                    "me:swordfish@db\nPEM=\"line one\nline two\"\n";
    static const char *const cases[][2] = {
        {"port 8080 of orange", "port 8080 of ***"},
        {"key orange-0123456789!", "key ***!"},
        {"at db://me:swordfish@db, with swordfish.", "at ***, with ***."},
        {"a line two b", "a *** b"},
        {"cut at orange-0123", "cut at ***"},
        {"3456789 was cut", "*** was cut"},
        {"+1: ...0123456...\n", "+1: ...***...\n"},
        {"a://u:p@h and redis://:p@ss/word@h/0", "a://u:*@h and redis://:***@h/0"},
        {"a://u:123456@h", "a://u:***@h"},
        {"cut at a://u:passw", "cut at a://u:***"},
        {"http://h:80/a@b http://[::1]:80 http://h:80", "http://h:80/a@b http://[::1]:80 http://h:80"},
        {"Get http://h: refused a://u:@h a://", "Get http://h: refused a://u:@h a://"},
    };
    struct environment_file file;
    struct arena arena;
    (void)state;
    arena_init(&arena, 1u << 20);
    environment_file_parse("file", span_text(variables), &arena, &file);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char *text = arena_printf(&arena, "%s", cases[i][0]);
        mask_values(text, file.variables[SYNTAX_SYSTEMD]);
        mask_url_passwords(text);
        assert_string_equal(text, cases[i][1]);
    }
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(secrets_become_stars)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
