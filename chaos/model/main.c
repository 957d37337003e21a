/* The model's command line: one check with its counterexample, or a part of checks.txt. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "chaos/model/rest.h"

#define LINE_BYTES_MAX 400u
#define BLANKS         " \n"
#define HOLDS          "holds"

enum exit { EXIT_AS_EXPECTED, EXIT_OTHERWISE, EXIT_USAGE };

static void print_help(void)
{
    printf("model: checks the promises in every order of events, for a few hosts. chaos/model/README.md "
           "explains it.\n\n"
           "  model WORD...              one check; it prints a shortest counterexample, if there is one\n"
           "  model --checks FILE PART   the checks of one part, each against its expected result\n\n"
           "  model hosts=2 commands=0 no-witness\n"
           "  model --checks chaos/model/checks.txt small\n\n"
           "Exit 0: the promises hold, or all results are as expected; 1: otherwise; 2: wrong usage, or too "
           "many states.\n\n");
    setup_print_words();
}

static bool take_word(const char *word)
{
    const bool is_known = setup_take_word(word);
    if (!is_known)
        fprintf(stderr, "model: \"%s\" is unknown or out of range; see --help\n", word);
    return is_known;
}

/** @param expected  the name of the promise that breaks, or HOLDS; NULL: the counterexample is printed in any case */
static enum exit run_check(const char *expected)
{
    struct graph graph;
    if (!graph_search(&graph)) {
        fprintf(stderr, "model: there are more than %u states; lower the bounds\n", GRAPH_STATES_MAX);
        graph_done(&graph);
        return EXIT_USAGE;
    }
    const uint64_t resting_count = rest_check(&graph);
    const char *broken = graph.failure.promise, *result = broken != NULL ? broken : HOLDS,
               *wanted = expected != NULL ? expected : HOLDS;
    const bool is_right = strcspn(result, ":") == strlen(wanted) &&
                          strncmp(result, wanted, strlen(wanted)) == 0 &&
                          (broken != NULL || resting_count > 0);
    if (broken != NULL && !is_right)
        graph_print_failure(&graph);
    printf("%s%s (%u states, %" PRIu64 " at rest)\n",
           expected == NULL ? ""
           : is_right       ? "ok - "
                            : "not ok - ",
           result, graph.count, resting_count);
    graph_done(&graph);
    return is_right ? EXIT_AS_EXPECTED : EXIT_OTHERWISE;
}

/** @param line  what follows the part: the expected result, and the words */
static enum exit run_line(char *line)
{
    printf("# %s", line);
    const char *expected = strsep(&line, BLANKS);
    setup_reset();
    for (const char *word; (word = strsep(&line, BLANKS)) != NULL;)
        if (*word != '\0' && !take_word(word))
            return EXIT_USAGE;
    return run_check(expected);
}

static enum exit run_part(const char *path, const char *part)
{
    char line[LINE_BYTES_MAX];
    enum exit worst = EXIT_AS_EXPECTED;
    unsigned count = 0;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        perror(path);
        return EXIT_USAGE;
    }
    while (fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, part, strlen(part)) != 0 || line[strlen(part)] != ' ')
            continue;
        const enum exit exit = run_line(line + strlen(part) + 1);
        worst = exit > worst ? exit : worst;
        count++;
        (void)fflush(stdout);
    }
    (void)fclose(file);
    if (count == 0)
        fprintf(stderr, "model: %s has no part \"%s\"\n", path, part);
    return count > 0 ? worst : EXIT_USAGE;
}

int main(int argc, char **argv)
{
    if (argc == 2 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)) {
        print_help();
        return EXIT_AS_EXPECTED;
    }
    if (argc == 4 && strcmp(argv[1], "--checks") == 0)
        return (int)run_part(argv[2], argv[3]);
    setup_reset();
    for (int i = 1; i < argc; i++)
        if (!take_word(argv[i]))
            return EXIT_USAGE;
    return (int)run_check(NULL);
}
