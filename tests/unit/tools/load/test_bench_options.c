/* Goal: a command line is taken as its table says, or refused with the option's name and its bounds.
 * Method: words as main() gets them; what is said goes to standard error, which is a file here. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <getopt.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tools/load/options.h"

static uint32_t clients;
static char name[16];
static bool helped;

static enum error_code take_name(char *value, struct error *error)
{
    if (strlen(value) >= sizeof name)
        return error_set(error, ERROR_INVALID, "%s is too long", value);
    strcpy(name, value);
    return ERROR_OK;
}

static void help(void)
{
    helped = true;
}

static const struct option_row rows[] = {
    {"clients", .number = &clients, .min = 2, .max = 9}, {"name", .take = take_name}, {NULL}};

/* @return the answer; `said`, if not NULL, is part of what was said */
static int given(const char *first, const char *second, const char *said)
{
    char program[] = "program", words[2][64];
    char *all[] = {program, words[0], words[1], NULL};
    char text[512] = "";
    snprintf(words[0], sizeof words[0], "%s", first != NULL ? first : "");
    snprintf(words[1], sizeof words[1], "%s", second != NULL ? second : "");
    FILE *file = tmpfile();
    const int kept = dup(STDERR_FILENO);
    assert_non_null(file);
    dup2(fileno(file), STDERR_FILENO);
    optind = 0; /* getopt begins anew */
    const int answer = options_take(1 + (first != NULL) + (second != NULL), all, rows, help);
    dup2(kept, STDERR_FILENO);
    close(kept);
    rewind(file);
    assert_true(fread(text, 1, sizeof text - 1, file) < sizeof text);
    fclose(file);
    if (said == NULL ? text[0] != 0 : strstr(text, said) == NULL)
        fail_msg("\"%s\" was said", text);
    return answer;
}

static void words_are_taken_by_the_table(void **state)
{
    (void)state;
    assert_int_equal(given(NULL, NULL, NULL), OPTIONS_GOOD);
    assert_int_equal(given("--clients", "9", NULL), OPTIONS_GOOD);
    assert_int_equal(clients, 9);
    assert_int_equal(given("--name=me", NULL, NULL), OPTIONS_GOOD);
    assert_string_equal(name, "me");
    assert_int_equal(given("--help", NULL, NULL), 0);
    assert_true(helped);
}

static void what_does_not_fit_is_refused_by_name(void **state)
{
    (void)state;
    clients = 5;
    assert_int_equal(given("--clients", "10", "--clients: 10 is not within 2 .. 9"), OPTIONS_USAGE);
    assert_int_equal(given("--clients", "1", "2 .. 9"), OPTIONS_USAGE);
    assert_int_equal(given("--clients", "x", "x is not within"), OPTIONS_USAGE);
    assert_int_equal(clients, 5);
    assert_int_equal(given("--name", "0123456789abcdef", "--name: 0123456789abcdef is too long"),
                     OPTIONS_USAGE);
    assert_int_equal(given("--nonsense", NULL, "nonsense"), OPTIONS_USAGE);
    assert_int_equal(given("word", NULL, "word; see"), OPTIONS_USAGE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(words_are_taken_by_the_table),
        cmocka_unit_test(what_does_not_fit_is_refused_by_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
