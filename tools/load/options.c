#include "tools/load/options.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "base/check.h"

/* Fuzzed by: text */

int options_wrong(const char *what)
{
    fprintf(stderr, "%s: %s; see %s --help\n", program_invocation_short_name, what,
            program_invocation_short_name);
    return OPTIONS_USAGE;
}

static enum error_code take(const struct option_row *row, char *value, struct error *error)
{
    uint64_t number = 0;
    if (row->number == NULL)
        return row->take(value, error);
    if (!parse_u64(value, row->max, &number) || number < row->min)
        return error_set(error, ERROR_INVALID, "%s is not within %" PRIu32 " .. %" PRIu32, value, row->min,
                         row->max);
    *row->number = (uint32_t)number;
    return ERROR_OK;
}

int options_take(int argc, char **argv, const struct option_row *rows, void (*help)(void))
{
    struct option options[OPTIONS_MAX + 2] = {{"help", no_argument, NULL, 'h'}};
    struct error error = {0};
    int index = 0, option;
    for (size_t i = 0; rows[i].name != NULL; i++) {
        CHECK(i < OPTIONS_MAX, "more than %u options", OPTIONS_MAX);
        options[i + 1] = (struct option){rows[i].name, required_argument, NULL, 'o'};
    }
    while ((option = getopt_long(argc, argv, "h", options, &index)) != -1) {
        if (option == 'h') {
            help();
            return 0;
        }
        if (option != 'o')
            return OPTIONS_USAGE; /* getopt has said why */
        if (take(&rows[index - 1], optarg, &error) != ERROR_OK) {
            error_prefix(&error, "--%s", rows[index - 1].name);
            return options_wrong(error.message);
        }
    }
    return optind < argc ? options_wrong(argv[optind]) : OPTIONS_GOOD;
}
