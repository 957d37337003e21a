/* What was typed: typographic marks, flags, usage errors, the line to type again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <wordexp.h>

#include "unit/tools/autonomy/run_cli.h"

struct folded {
    struct arena arena;
    const char *out[16];
    uint32_t count;
};

static struct folded fold(uint32_t count, char *const *arguments)
{
    struct folded folded = {0};
    arena_init(&folded.arena, 1u << 20);
    folded.count = args_fold(&folded.arena, count, arguments, folded.out);
    return folded;
}

/* Goal: what a web page made of "--flag "value"" is read as that.
 * Method: en dash, em dash, minus; one letter; quotes around a value, after '=', and split by a shell. */
static void typographic_marks_read_as_ascii(void **state)
{
    char *typed[] = {"–output",  "/tmp/x",     "—plan-id=“p-7”", "–f",     "−yes", "“http://n1:7101”",
                     "‘single’", "––operator", "“two",           "words”", "plain"};
    static const char *const wanted[] = {"--output",       "/tmp/x", "--plan-id=p-7", "-f",        "--yes",
                                         "http://n1:7101", "single", "--operator",    "two words", "plain"};
    (void)state;
    struct folded folded = fold(11, typed);
    assert_int_equal(folded.count, 10);
    for (uint32_t i = 0; i < folded.count; i++)
        assert_string_equal(folded.out[i], wanted[i]);
    arena_done(&folded.arena);
}

/* Goal: a person's sentence stays as it was typed, dashes and apostrophes included.
 * Method: the runbook's own reason, an apostrophe, a lone dash, an opening quote that nothing closes. */
static void sentences_keep_their_marks(void **state)
{
    char *typed[] = {"INCIDENT: emergency failover — leader", "can’t", "—", "“never closed", "next"};
    static const char *const wanted[] = {"INCIDENT: emergency failover — leader", "can’t", "—",
                                         "never closed", "next"};
    (void)state;
    struct folded folded = fold(5, typed);
    assert_int_equal(folded.count, 5);
    for (uint32_t i = 0; i < folded.count; i++)
        assert_string_equal(folded.out[i], wanted[i]);
    arena_done(&folded.arena);
}

/* Goal: an id keeps no typographic dash: "canary–1" is canary-1.
 * Method: dashes of three kinds, and quotes in the middle. */
static void dashes_inside_words_become_hyphens(void **state)
{
    struct arena arena;
    (void)state;
    arena_init(&arena, 4096);
    assert_string_equal(args_fold_word(&arena, "canary–1—b−c"), "canary-1-b-c");
    assert_string_equal(args_fold_word(&arena, "“p-7”"), "p-7");
    assert_string_equal(args_fold_word(&arena, "plain"), "plain");
    arena_done(&arena);
}

/* Goal: a mistyped command or flag names the one that was meant.
 * Method: a letter missing, one too many, one wrong, two that changed places; a flag's beginning; and what is
 * like nothing there is. */
static void mistyped_words_name_what_was_meant(void **state)
{
    static const struct {
        const char *arguments[5];
        const char *says;
    } rows[] = {
        {{"rolout", "list"}, "did you mean: autonomy rollout list?\n"},
        {{"rollout", "recovver"}, "did you mean: autonomy rollout recover?\n"},
        {{"ha", "qourum"}, "did you mean: autonomy cluster quorum?\n"},
        {{"flags", "lost"}, "did you mean: autonomy flags list?\n"},
        {{"rollout", "halt", "--plan", "p"}, "did you mean: --plan-id PLAN?\n"},
        {{"rollout", "halt", "--reasn=x"}, "did you mean: --reason REASON?\n"},
        {{"kill"}, "autonomy rollout pause ARTIFACT"},
        {{"rollout", "abort"}, "autonomy rollout cancel ARTIFACT"},
        {{"undo", "checkout"}, "autonomy rollout undo checkout --reason REASON"},
        {{"rollback", "checkout"}, "autonomy rollout undo checkout --reason REASON"},
        {{"zzz"}, NULL},
        {{"rollout", "halt", "--zzz"}, NULL},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char *arguments[8] = {(char *)"autonomy"};
        int count = 1;
        for (; rows[i].arguments[count - 1]; count++)
            arguments[count] = (char *)rows[i].arguments[count - 1];
        struct ran ran = run_arguments(count, arguments);
        assert_int_equal(ran.exit, CLI_USAGE);
        if (rows[i].says ? !strstr(ran.err, rows[i].says) : strstr(ran.err, "\n  did you mean: ") != NULL)
            fail_msg("%s: %s", rows[i].arguments[0], ran.err);
        ran_done(&ran);
    }
}

struct wrong_row {
    const char *arguments[9];
    const char *says;
};

static void assert_wrong_usage(const struct wrong_row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char *arguments[10] = {(char *)"autonomy"};
        int given = 1;
        for (; given < 9 && rows[i].arguments[given - 1]; given++)
            arguments[given] = (char *)rows[i].arguments[given - 1];
        struct ran ran = run_arguments(given, arguments);
        if (ran.exit != CLI_USAGE || !strstr(ran.err, rows[i].says))
            fail_msg("row %zu (%s): exit %d, \"%s\"", i, rows[i].says, ran.exit, ran.err);
        assert_string_equal(ran.out, "");
        ran_done(&ran);
    }
}

/* Goal: a value or an argument that is empty, as of a script's variable that isn't set, is refused where it
 * would choose another thing, or none. Method: one of each kind. */
static void empty_values_are_refused(void **state)
{
    static const struct wrong_row rows[] = {
        {{"rollout", "plan", "describe", "--plan-id", ""},
         "--plan-id is empty; is a variable unset? It takes PLAN\n"},
        {{"rollout", "plan", "create", "--start-at", ""},
         "--start-at is empty; is a variable unset? It takes TIME, or"},
        {{"rollout", "plan", "create", "--plan-id="}, "--plan-id is empty"},
        {{"rollout", "plan", "create", "--previous-version="}, "--previous-version is empty"},
        {{"rollout", "plan", "create", "--stage="}, "--stage is empty"},
        {{"rollout", "plan", "list", "--phase="}, "--phase is empty"},
        {{"rollout", "halt", "--plan-id=p", "--reason=r", "--stage-id="}, "--stage-id is empty"},
        {{"rollout", "recover", "--plan-id=p", "--policy="}, "--policy is empty"},
        {{"rollback", "execute", "--preview-token="}, "--preview-token is empty"},
        {{"rollback", "execute", "--strategy="}, "--strategy is empty"},
        {{"ha", "failover", "trigger", "--target-node="}, "--target-node is empty"},
        {{"ha", "failover", "trigger", "--request-id="}, "--request-id is empty"},
        {{"flags", "set", "A=1", "--expected-version="}, "--expected-version is empty"},
        {{"kill-switch", "define", "x", "--all", "--flags="}, "--flags is empty"},
        {{"audit", "prune", "--keep-days=4", "--before="}, "--before is empty"},
        {{"audit", "query", "--actor="}, "--actor is empty"},
        {{"ha", "failover", "trigger", "--reason="}, "--reason is empty"},
        {{"flags", "get", ""}, "argument 1 of \"autonomy flags get\", KEY, is empty; is a variable unset?"},
    };
    (void)state;
    assert_wrong_usage(rows, sizeof rows / sizeof rows[0]);
}

/* Goal: wrong usage exits 2, says what is wrong, and sends nothing.
 * Method: one command line for each kind of mistake; there is no server to send anything to. */
static void wrong_usage_exits_2_and_says_why(void **state)
{
    static const struct wrong_row rows[] = {
        {{"rollout", "plam", "list"}, "there is no command \"autonomy rollout plam\""},
        {{"nonsense"}, "there is no command \"autonomy nonsense\""},
        {{"ha", "split-brain", "mend"}, "there is no command \"autonomy ha split-brain mend\""},
        {{"audit", "query", "--audit-dir", ""}, "--audit-dir is empty"},
        {{"ha", "failover", "trigger", "--reason=r", "--operator="}, "--operator is required"},
        {{"cluster", "members", "lsit"}, "did you mean: autonomy cluster members list"},
        {{"list"}, "did you mean: autonomy rollout list"},
        {{"rollout", "--output", "json"}, "autonomy rollout COMMAND --output json\n"},
        {{"rollout"}, "autonomy rollout COMMAND"},
        {{"--operator", "o p", "ha", "status", "--output=json"},
         "--operator is before the command; flags go after it:\n  autonomy ha status --output=json "
         "--operator 'o p'\n"},
        {{"rollout", "--operator=o", "plan", "list"}, "  autonomy rollout plan list --operator=o\n"},
        {{"--operator", "o"}, "  autonomy COMMAND --operator o\n"},
        {{"rollout", "plan", "pause", "--operator", "o", "--plan-id", "--yes"}, "--plan-id needs a value"},
        {{"rollout", "plan", "pause", "--operator", "o", "--plan-id", "--reson", "r"},
         "--plan-id needs a value"},
        {{"ha", "failover", "trigger", "--operator", "o", "--reason", "--yes"}, "--reason needs a value"},
        {{"ha", "status", "--operator", "bad\nop"}, "--operator contains a line break"},
        {{"ha", "status", "--operator", "bad\x7f"}, "--operator contains a line break or another control"},
        {{"ha", "status", "--operator", "bad\xc2\x85"},
         "--operator contains a line break or another control"},
        {{"ha", "failover", "trigger", "--operator=o", "--reason=r", "--request-id", "a\rb"},
         "--request-id contains a line break"},
        {{"ha", "failover", "trigger", "--reason=r", "--operator= "}, "--operator contains only spaces"},
        {{"ha", "failover", "trigger", "--operator=o", "--reason", " \t"}, "--reason contains only spaces"},
        {{"rollout", "plan", "list", "--nope"}, "has no flag --nope"},
        {{"rollout", "plan", "list", "-x"}, "has no flag -x"},
        {{"rollout", "plan", "describe"}, "--plan-id is required"},
        {{"rollout", "plan", "describe", "--plan-id"}, "--plan-id needs a value"},
        {{"rollout", "plan", "describe", "--plan-id", "--output", "json"}, "--plan-id needs a value"},
        {{"rollout", "plan", "list", "--limit", "ten"}, "--limit takes a number, not \"ten\""},
        {{"rollout", "plan", "list", "--phase", "gone"}, "--phase takes one of draft|"},
        {{"rollout", "stuck", "--threshold", "soon"}, "--threshold takes a duration"},
        {{"audit", "query", "--start-time", "soon"}, "--start-time takes a time"},
        {{"rollout", "plan", "list", "--limit", "1", "--limit", "2"}, "--limit was given twice"},
        {{"rollout", "plan", "create", "--publish=yes"}, "--publish takes no value"},
        {{"flags", "get"}, "needs KEY"},
        {{"flags", "get", "A", "B"}, "takes no argument \"B\""},
        {{"ha", "status", "--operator", "\xff"}, "--operator is not UTF-8"},
        {{"flags", "get", "\xff"}, "is not UTF-8"},
        {{"completion", "tcsh"}, "bash, zsh and fish"},
        {{"audit", "export", "--output", "json"}, "--output takes a file here"},
        {{"audit", "export", "--output", "."}, ". is a folder"},
        {{"kill-switch", "define", "x", "--operator", "o", "--all", "--prefix=A"}, "--flags KEY,KEY"},
        {{"rollout", "recover", "--plan-id=p", "--strategy=retry", "--reason=r", "--pace=staged",
          "--operator=o"},
         "belong to --strategy rollback"},
        {{"rollback", "preview", "--target", "rollout_plan", "--strategy", "resign"},
         "has no strategy \"resign\""},
    };
    (void)state;
    assert_wrong_usage(rows, sizeof rows / sizeof rows[0]);
}

/* Goal: what ends something for good, and HA changes, refuse to start without an identity.
 * Method: every such command, complete but for it; the sentence says what to set. */
static void destructive_commands_need_an_operator(void **state)
{
    static const char *const rows[][8] = {
        {"rollout", "plan", "cancel", "--plan-id=p", "--yes"},
        {"rollout", "halt", "--plan-id=p", "--reason=r", "--yes"},
        {"rollout", "recover", "--plan-id=p", "--strategy=rollback", "--reason=r", "--yes"},
        {"rollback", "execute", "--target=rollout_plan", "--resource=p", "--reason=r", "--yes"},
        {"ha", "failover", "trigger", "--reason=r"},
        {"kill-switch", "activate", "DISABLE_NEW", "--reason=r"},
        {"kill-switch", "reset", "DISABLE_NEW", "--reason=r", "--approver=a", "--root-cause=c"},
        {"kill-switch", "define", "x", "--all"},
        {"flags", "set", "DISABLE_NEW=1", "--reason=r", "--orchestrator-url=http://127.0.0.1:1"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char *arguments[10] = {(char *)"autonomy"};
        int count = 1;
        for (; count < 9 && rows[i][count - 1]; count++)
            arguments[count] = (char *)rows[i][count - 1];
        struct ran ran = run_arguments(count, arguments);
        if (ran.exit != CLI_USAGE || !strstr(ran.err, "AUTONOMY_OPERATOR"))
            fail_msg("row %zu: exit %d, \"%s\"", i, ran.exit, ran.err);
        ran_done(&ran);
    }
}

/* No line is wider than a small terminal. @return how many there are */
static uint32_t assert_narrow(const char *text)
{
    uint32_t lines = 0;
    for (const char *at = text; *at; at += strcspn(at, "\n") + 1, lines++)
        if (strcspn(at, "\n") > 80)
            fail_msg("%zu columns: %.*s", strcspn(at, "\n"), (int)strcspn(at, "\n"), at);
    return lines;
}

/* Goal: --help works on every level and on every command, fits a small terminal, and shows an example.
 * Method: the root, which is one screen; each group, each row of the table, all of them. */
static void help_on_every_level_has_an_example(void **state)
{
    static const char *const groups[] = {"rollout",     "rollback", "ha",     "flags",
                                         "kill-switch", "audit",    "config", "artifact"};
    (void)state;
    struct ran root = run("--help", NULL);
    assert_int_equal(root.exit, CLI_DONE);
    assert_non_null(strstr(root.out, "rollout undo ARTIFACT"));
    assert_in_range(assert_narrow(root.out), 12, 22); /* with the prompts above and below it */
    ran_done(&root);
    struct ran all = run("help", "all", NULL);
    assert_null(command_row(assert_narrow(all.out))); /* at least one line for each command */
    assert_non_null(strstr(all.out, "Exit codes"));
    ran_done(&all);
    struct ran word = run("help", "rollout", "plan", NULL), flag = run("rollout", "plan", "--help", NULL);
    assert_int_equal(word.exit, CLI_DONE);
    assert_string_equal(word.out, flag.out);
    ran_done(&word);
    ran_done(&flag);
    for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++) {
        struct ran ran = run(groups[i], "--help", NULL);
        assert_int_equal(ran.exit, CLI_DONE);
        assert_non_null(strstr(ran.out, "Example:"));
        (void)assert_narrow(ran.out);
        ran_done(&ran);
    }
    assert_non_null(command_row(0));
    for (uint32_t i = 0; command_row(i) != NULL; i++) {
        char *words = strdup(command_row(i)->path), *rest = words, *arguments[8] = {(char *)"autonomy"};
        int count = 1;
        while ((arguments[count] = strsep(&rest, " ")))
            count++;
        arguments[count++] = (char *)"--help";
        struct ran ran = run_arguments(count, arguments);
        assert_int_equal(ran.exit, CLI_DONE);
        (void)assert_narrow(ran.out);
        assert_non_null(strstr(ran.out, command_row(i)->summary));
        for (char *joint; (joint = strstr(ran.out, " \\\n     "));) /* a long example goes on there */
            memmove(joint, joint + strlen(" \\\n     "), strlen(joint + strlen(" \\\n     ")) + 1);
        assert_non_null(strstr(ran.out, command_row(i)->example));
        ran_done(&ran);
        free(words);
    }
}

/* Goal: no example in the table is wrong: each one parses, with every required flag.
 * Method: the shell's own word splitting, then the parser. */
static void every_example_parses(void **state)
{
    (void)state;
    setenv("AUTONOMY_OPERATOR", "ann@example.com", 1);
    for (uint32_t i = 0; command_row(i) != NULL; i++) {
        wordexp_t words;
        char text[512];
        const char *example = command_row(i)->example;
        if (strncmp(example, "source <(", 9) == 0) /* completion's: the command stands in brackets */
            example += 9;
        snprintf(text, sizeof text, "%.*s", (int)strcspn(example, ">)"), example);
        assert_int_equal(wordexp(text, &words, WRDE_NOCMD), 0);
        struct cli cli = {.err = stderr, .out = stdout, .argument_count = (uint32_t)words.we_wordc - 1};
        bool help = false;
        arena_init(&cli.arena, 1u << 20);
        cli.arguments = arena_new(&cli.arena, words.we_wordc * sizeof(char *)); /* parsing rewrites times */
        memcpy((void *)cli.arguments, (void *)(words.we_wordv + 1), cli.argument_count * sizeof(char *));
        assert_int_equal(args_parse(&cli, &help), CLI_DONE);
        assert_false(help);
        assert_string_equal(cli.command->path, command_row(i)->path);
        arena_done(&cli.arena);
        wordfree(&words);
    }
    unsetenv("AUTONOMY_OPERATOR");
}

/* Goal: flags may stand anywhere after the command's words, in both forms, and the environment stands in for
 * them. Method: a URL that nobody listens on; what matters is that parsing let it through. */
static void flags_stand_anywhere_and_environment_stands_in(void **state)
{
    (void)state;
    setenv("AUTONOMY_ORCHESTRATOR_URL", "http://127.0.0.1:1", 1);
    struct ran first = run("flags", "get", "--timeout=300ms", "KEY", "--output", "json", NULL);
    struct ran second = run("flags", "get", "KEY", "--output=json", "--timeout", "300ms", NULL);
    assert_int_equal(first.exit, CLI_UNREACHABLE);
    assert_int_equal(second.exit, CLI_UNREACHABLE);
    ran_done(&first);
    ran_done(&second);
    setenv("AUTONOMY_TIMEOUT", "soon", 1);
    struct ran wrong = run("flags", "get", "KEY", NULL);
    assert_int_equal(wrong.exit, CLI_USAGE);
    assert_non_null(strstr(wrong.err, "--timeout takes a duration like 500ms, 30s, 5m or 1h, not \"soon\""));
    ran_done(&wrong);
    unsetenv("AUTONOMY_TIMEOUT");
    unsetenv("AUTONOMY_ORCHESTRATOR_URL");
    struct ran none = run("ha", "status", NULL);
    assert_int_not_equal(none.exit,
                         CLI_USAGE); /* it asks where a node listens by default, and there may be one */
    if (none.exit == CLI_UNREACHABLE)
        assert_non_null(
            strstr(none.err, "no server is configured, and none answers at http://127.0.0.1:7101"));
    ran_done(&none);
}

/* Goal: names that are required may stand as plain words, in the order of their flags; what is missing is
 * named at once. */
static void required_names_may_stand_as_words(void **state)
{
    (void)state;
    setenv("AUTONOMY_ORCHESTRATOR_URL", "http://127.0.0.1:1", 1);
    struct ran ran = run("rollout", "plan", "describe", "checkout", "--timeout=300ms", NULL);
    assert_int_equal(ran.exit, CLI_UNREACHABLE);
    ran_done(&ran);
    ran = run("rollout", "plan", "describe", "checkout", "again", NULL);
    assert_int_equal(ran.exit, CLI_USAGE);
    assert_non_null(strstr(ran.err, "takes no argument \"again\""));
    ran_done(&ran);
    ran = run("rollout", "gate", "approve", NULL);
    assert_int_equal(ran.exit, CLI_USAGE);
    assert_non_null(strstr(
        ran.err, "--plan-id, --stage-id, --reason are required:\n  --plan-id PLAN\n  --stage-id STAGE\n"));
    ran_done(&ran);
    unsetenv("AUTONOMY_ORCHESTRATOR_URL");
}

/* Goal: a stage whose variable isn't set, or that asks for more than a label can, is refused and says so.
 * Method: one target a row. */
static void stage_targets_say_whom_they_mean(void **state)
{
    static const char *const rows[][2] = {
        {"canary:label=:manual", "--stage canary:label=:manual: \"label=\" names no label"},
        {"canary:label=ring=:manual", "\"label=ring=\" has no value; is a variable unset?"},
        {"canary:label==canary", "names no label"},
        {"canary:label=site=lab,ring=", "has no value"},
        {"canary:label=ring!=canary", "isn't understood; a label is compared for equality only"},
        {"canary:label=ring==canary", "isn't understood; a label is compared for equality only"},
        {"canary:label=ring=~can.*", "isn't understood; a label is compared for equality only"},
        {"canary:label=ring = canary", "has spaces around its ="},
        {"canary:label=site=a,site=b", "repeats a label of the target"},
        {"canary:nodes=", "names no host"},
        {"canary:nodes=,", "names no host"},
        {"canary::manual", "\"\" isn't understood; ID:TARGET[:GATE]..."},
        {"canary:%", "\"%\" isn't understood"},
        {"canary:5%:", "\"\" isn't understood"},
        {"canary", "\"canary\" isn't understood"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct ran ran = run("rollout", "plan", "create", "--artifact=a", "--artifact-version=2", "--stage",
                             rows[i][0], NULL);
        if (ran.exit != CLI_USAGE || !strstr(ran.err, rows[i][1]))
            fail_msg("%s: exit %d, \"%s\"", rows[i][0], ran.exit, ran.err);
        ran_done(&ran);
    }
}

/* Goal: the line to type again survives a shell: blanks, quotes, empty texts; a flag can be left out and one
 * added. Method: the shell itself prints its words back. */
static void repeated_line_is_quoted_for_a_shell(void **state)
{
    static const char *arguments[] = {"rollout",      "halt", "--reason",    "it's \"bad\" $HOME",
                                      "--request-id", "old",  "--plan-id=p", ""};
    struct cli cli = {.arguments = arguments, .argument_count = 8};
    char line[512], words[512] = "";
    (void)state;
    arena_init(&cli.arena, 1u << 20);
    const char *repeat = cli_repeat(&cli, "request-id", "--request-id new");
    snprintf(line, sizeof line, "set -- %s; printf '<%%s>' \"$@\"", repeat);
    setenv("LINE", line, 1);
    FILE *shell = popen("eval \"$LINE\"", "r");
    assert_non_null(shell);
    assert_non_null(fgets(words, sizeof words, shell));
    pclose(shell);
    assert_string_equal(
        words, "<autonomy><rollout><halt><--reason><it's \"bad\" $HOME><--plan-id=p><><--request-id><new>");
    arena_done(&cli.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(typographic_marks_read_as_ascii),
        cmocka_unit_test(sentences_keep_their_marks),
        cmocka_unit_test(dashes_inside_words_become_hyphens),
        cmocka_unit_test_setup_teardown(mistyped_words_name_what_was_meant, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(empty_values_are_refused, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(wrong_usage_exits_2_and_says_why, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(destructive_commands_need_an_operator, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(required_names_may_stand_as_words, home_set_up, home_tear_down),
        cmocka_unit_test_setup_teardown(help_on_every_level_has_an_example, home_set_up, home_tear_down),
        cmocka_unit_test(every_example_parses),
        cmocka_unit_test_setup_teardown(flags_stand_anywhere_and_environment_stands_in, home_set_up,
                                        home_tear_down),
        cmocka_unit_test_setup_teardown(stage_targets_say_whom_they_mean, home_set_up, home_tear_down),
        cmocka_unit_test(repeated_line_is_quoted_for_a_shell),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
