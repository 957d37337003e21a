/* One invocation of `autonomy`: what was typed, and where its output goes.
 *
 * Each command is a row beside its handler (commands.h). Parsing, usage errors, help, the reference page, shell completion
 * and MCP all read those rows. A handler asks for values by flag name and never sees argv. */
#pragma once

#include <stdint.h>
#include <stdio.h>

#include "base/arena.h"
#include "base/error.h"

#include "tools/autonomy/cli/progress.h"
#include "tools/autonomy/cli/typed_time.h"

struct bytes;
struct cluster_client;
struct json_t;

enum cli_exit {
    CLI_DONE = 0,
    CLI_FAILED = 1,       /* refused or failed: the sentence is on stderr */
    CLI_USAGE = 2,        /* wrong usage; nothing was sent */
    CLI_UNREACHABLE = 3,  /* no server reachable */
    CLI_DENIED = 4,       /* not authorised */
    CLI_UNKNOWN = 5,      /* outcome unknown; repeating under the same request id is safe */
    CLI_POSSIBLE = 6,     /* of cluster split-brain detect: signs of one, or somebody didn't answer */
    CLI_DETECTED = 7,     /* a split brain */
    CLI_ROLLED_BACK = 8,  /* this and the next three end a wait */
    CLI_HOSTS_FAILED = 9, /* some hosts didn't do it */
    CLI_SUPERSEDED = 10,
    CLI_UNDER_WAY = 11,    /* the time is up */
    CLI_DRILL_FAILED = 12, /* also a probe */
    CLI_DRILL_STOPPED = 13,
    CLI_INTERRUPTED = 130 /* by Ctrl-C or SIGTERM, before anything was changed */
};

#define CLI_ARGUMENTS_MAX   512u          /* of one command line */
#define CLI_POSITIONALS_MAX 256u          /* `flags set` takes that many changes */
#define CLI_MEMORY_MAX      (256ul << 20) /* texts of one invocation */
#define CLI_FAILOVER_MS     30000u        /* a leader's resignation, however it was asked for */

enum flag_type {
    FLAG_SWITCH,   /* present or not */
    FLAG_WORD,     /* an id, a URL, a list: typographic dashes inside it read as ASCII */
    FLAG_SENTENCE, /* a person's text, kept as typed */
    FLAG_PATH,     /* a file or folder, kept as typed */
    FLAG_NUMBER,   /* decimal, not negative */
    FLAG_DURATION, /* 500ms, 30s, 1h30m, 2w; a bare number is seconds */
    FLAG_TIME,     /* whatever typed_time.h reads; a handler gets RFC 3339 */
    FLAG_CHOICE    /* one of `choices` */
};

/* What shell completion asks the cluster for. */
enum names {
    NAMES_NONE,
    NAMES_PLANS,
    NAMES_STAGES,     /* of the plan that --plan-id names */
    NAMES_RESOURCES,  /* of the target that --target names */
    NAMES_STRATEGIES, /* likewise, from the table */
    NAMES_FLAGS,
    NAMES_CHANGES, /* KEY=VALUE */
    NAMES_SWITCHES,
    NAMES_HOSTS,
    NAMES_MEMBERS,
    NAMES_BACKUPS
};

struct flag {
    const char *name; /* "plan-id"; NULL ends a set */
    enum flag_type type;
    char letter;        /* 'f' for -f; 0: none */
    bool required;      /* after the environment had its say */
    const char *unless; /* with this switch it isn't required: "dry-run"; NULL: none */
    bool repeat;        /* may be given several times */
    /* An empty text is mostly a script's variable that isn't set. It counts as not given where something
     * stands in (`env`, `fallback`), is a value where `blank`, and else refused: the plan to halt, the node
     * to spare, the token that guards would silently be another or none. */
    bool blank;
    bool loose;           /* it counts as not given: nothing hangs on the flag */
    bool optional;        /* the value may be left out; what follows is one if it reads as one */
    bool as_word;         /* it may be a plain word although it isn't required: flag_is_word() */
    bool filters;         /* it chooses the rows of a list: filter.h */
    enum time_side side;  /* TIME: what "2h" and "yesterday" mean */
    const char *unit;     /* NUMBER: it may follow the digits: "d"; NULL: none */
    const char *also;     /* another name for it; NULL: none */
    enum names names;     /* what its value names */
    const char *value;    /* what help calls it: "PLAN" */
    const char *choices;  /* CHOICE: "retry|rollback" */
    const char *env;      /* environment variable that stands in for it */
    const char *fallback; /* used when neither is there; NULL: none */
    const char *help;
};

struct cli;

enum mcp_kind {
    MCP_LEFT_OUT, /* no tool */
    MCP_READS,    /* one tool */
    MCP_CHANGES   /* two: a preview, and its execution */
};

/** How `autonomy mcp` offers a command. `look` gets those of the change's flags that it has under the same name. A change
 * must name its target or be tied, because a default such as "the newest" can move between the preview and the execution. */
struct mcp_rule {
    enum mcp_kind kind;
    const struct command
        *look;         /* CHANGES: the command that shows the current state; NULL: its own --dry-run */
    bool looks_stale;  /* CHANGES: it must work without a quorum, so `look` shows what the node has */
    bool adds_only;    /* CHANGES: nothing that was there is lost or replaced */
    bool has_no_flags; /* CHANGES: the tool is the plain command, with only a reason */
    bool
        is_tied; /* CHANGES: it runs only with its dry run's `preview_token`; without one, nothing would change */
    bool follows; /* CHANGES: it would follow a plan to its end; the tool returns once that has begun */
    bool has_both_names; /* READS: there is a second tool, named after the row's `name` */
    const char *tool;    /* its name, which never changes; NULL: the path, with underscores */
    const char *why;     /* LEFT_OUT: the reason */
};

#define COMMAND_SETS_MAX 5u

struct command {
    const char *path;  /* with a `name`, what the tool that we replace calls it: "rollout plan create" */
    const char *name;  /* "rollout create": the spelling that help teaches; NULL: the path */
    bool is_path_ours; /* with a `name`: that tool has no such command, but the manual has taught the path */
    const struct command
        *successor;      /* takes the same arguments, and replaces this command in help and hints */
    const char *summary; /* one line */
    const struct flag *sets[COMMAND_SETS_MAX]; /* its own flags first, then shared sets; NULL ends */
    const char *positional;                    /* "KEY=VALUE..."; NULL: none */
    uint32_t positional_min, positional_max;
    enum names names;    /* what they name */
    bool needs_operator; /* refuses to start without an identity */
    const char *detail;  /* a paragraph for help; may be NULL */
    const char *example; /* a line that works */
    enum cli_exit (*run)(struct cli *cli);
    const char *says; /* the answer as a sentence for people: a pattern of voice.h */
    const char *(*say)(struct cli *cli, const struct json_t *answer); /* where a pattern isn't enough */
    struct {
        const char *noun,
            *by; /* "host", "STATE": people get "3 hosts: 2 activated, 1 failed." above the table */
    } counts;
    struct mcp_rule mcp;
};

/** Every command in the order of the help, from 0; NULL past the last. */
const struct command *command_row(uint32_t position);
const char *command_name(const struct command *command);
/** What the manual says before the path of a command that has a name. */
const char *command_path_label(const struct command *command);
/** The command with whose name or path the text begins; NULL: none. @param length  of those words */
const struct command *command_find(const char *text, size_t *length);
/** The name of the command that people mean by these words, though no help lists them; NULL: none. */
const char *command_guess(const char *words);
/** Words and flags without the program's name. People get the line in the spelling that help teaches. */
const char *command_respell(struct cli *cli, const char *line);

/* What the first words of commands stand for, where more than one command begins with it. */
struct command_group {
    const char *word, *summary;
};
extern const struct command_group command_groups[]; /* ends with an empty row */

struct given {
    const struct flag *flag;
    const char *value; /* "" for a switch */
};

struct cli {
    struct arena arena; /* whatever lives as long as the invocation */
    const struct command *command;
    const char *spelling;   /* its name or its path, whichever was typed */
    const char **arguments; /* as folded, without the program's name */
    uint32_t argument_count;
    struct given given[CLI_ARGUMENTS_MAX];
    uint32_t given_count;
    const char *positional[CLI_POSITIONALS_MAX];
    uint32_t positional_count;
    FILE *out, *err;
    uint32_t columns; /* of the terminal that `out` is; 0: it is none */
    bool json;        /* --output json */
    bool for_people;  /* on a terminal, without --output */
    bool colour;      /* on a terminal without NO_COLOR */
    bool helps_fully; /* `help all COMMAND` */
    bool hinted;      /* the next step has been said */
    bool pending;     /* a page of a list said that it may be out of date */
    const char *
        expected_code; /* a refusal that cli_call() doesn't explain, but answers by clearing this; NULL: none */
    bool expects_no_quorum; /* likewise, for a change that meets no quorum, or has an unknown outcome */
    struct progress progress;
    struct wait *wait;             /* the command waits for an outcome; else NULL */
    struct watch *watch;           /* --watch is on; else NULL */
    const char *url;               /* whom to ask, whatever is set elsewhere; NULL: as usual */
    struct cluster_client *client; /* made by the first call */
};

/** Runs one command line from parsing to exit code. @param argv  argv[0] is the program's name */
int cli_run(int argc, char **argv, FILE *out, FILE *err);

/* --- args.c: what was typed --- */

/** Typographic dashes and quotes as ASCII: a leading dash of any kind means "--" (one letter after it: "-"),
 * quotes around a value go, and arguments that a shell split inside typographic quotes are joined again. What
 * follows "--" stays as it is.
 * @param out  takes `count` texts  @return how many are left */
uint32_t args_fold(struct arena *arena, uint32_t count, char *const *arguments, const char **out);
/** Whether the word is an item of a list such as "text|json". */
bool args_list_has(const char *list, char separator, const char *word);
/** Dashes inside a word as '-'. */
const char *args_fold_word(struct arena *arena, const char *text);
/** Finds the command and its values. @return CLI_DONE with `command` set; CLI_USAGE after a sentence on
 * stderr */
enum cli_exit args_parse(struct cli *cli, bool *help);
/** The longest command or group that the arguments begin with. @return where its words end; `words` is "" or
 * they */
uint32_t args_find_command(struct cli *cli, const char **words);
/** Given value, else environment, else fallback, else NULL. The last one given wins. */
const char *cli_value(const struct cli *cli, const char *name);
/** @return NULL: it isn't set, or empty */
const char *cli_from_environment(const char *variable);
/** Only what was typed. */
const char *cli_typed(const struct cli *cli, const char *name);
bool cli_on(const struct cli *cli, const char *name);
/** As if it had been typed last. */
void cli_give(struct cli *cli, const char *name, const char *value);
uint64_t cli_number(const struct cli *cli,
                    const char *name); /* NUMBER, checked while parsing; 0 when absent */
uint64_t cli_duration_ms(const struct cli *cli, const char *name); /* DURATION, likewise */
const struct flag *command_flag(const struct command *command, const char *name, char letter);
/** The flag's other name; NULL: it has none, or the command has a flag of its own by that name (`version --server`). */
const char *command_flag_also(const struct command *command, const struct flag *flag);
/** The n-th flag over all sets; NULL past the last. */
const struct flag *command_flag_at(const struct command *command, uint32_t n);
/** True if its value may be typed without the flag: every required name and choice. */
bool flag_is_word(const struct flag *flag);
/** The flag that the next plain word stands for, after the command's own arguments; NULL: none is left. */
const struct flag *cli_word_flag(const struct cli *cli);
/** A time as RFC 3339, so that it means the same later and elsewhere; any other text as it is. */
const char *flag_time_text(struct arena *arena, const struct flag *flag, const char *text);
/** The text as one word for a shell. */
const char *cli_quoted(struct cli *cli, const char *text);
/** The command line to type again, quoted for a shell, with `extra` (may be NULL) after its flags.
 * @param without  a flag that is left out, with its value; may be NULL */
const char *cli_repeat(struct cli *cli, const char *without, const char *extra);

/* --- help.c --- */

/** @param is_full  also explains what isn't for daily use (daily.h) */
void help_command(FILE *out, const struct command *command, bool is_full);
/** A group's commands ("rollout plan"); "": where to begin, on one screen.
 * @param next  stands before the last line, which says how to go on */
void help_group(FILE *out, const char *group, const char *next, bool is_full);
/** The beginning of that screen: what to run when something is wrong. */
void help_first_aid(FILE *out);
void help_markdown(FILE *out); /* autonomy --help-markdown: docs/reference/cli.md */
/** "autonomy rollout plan list --plan-id PLAN [flags]" and a line break. */
void help_synopsis(FILE *out, const struct command *command);
/** "; one of a|b; default X; or set ENV": what a flag's row says beyond its help. */
void help_notes(FILE *out, const struct command *command, const struct flag *flag);
/** "-f, --file FILE". @return its length */
int help_flag_head(char *out, size_t out_bytes, const struct flag *flag);
/** True when `path` lies under `group` ("" holds everything). */
bool help_in_group(const char *path, const char *group);
/** "autonomy: <sentence>" and a line break on stderr. @return `code` */
enum cli_exit cli_fail(struct cli *cli, enum cli_exit code, const char *format, ...) PRINTF(3, 4);

/** What the first word of several commands stands for; "" for another word. */
const char *help_word(const char *word);

/* --- complete.c --- */

/** autonomy --complete SHELL LINE [BREAKS]: what may stand where LINE ends. */
enum cli_exit complete(struct cli *cli);
/** Loads the login that the arguments choose. */
bool cli_identify(struct cli *cli, struct error *error);

/* --- man.c: the manual pages, section 1 --- */

void man_print(FILE *out); /* autonomy --help-man: autonomy(1) */
/** autonomy(1) and one page for each first word of a command, autonomy-rollout(1) and so on.
 * @return ERROR_IO naming the file */
enum error_code man_write(struct arena *arena, const char *folder, struct error *error) MUST_USE;

/* --- requests --- */

/** Sends one request, following the failover rules of cluster_client.h, and prints what went wrong.
 *
 * @param path  with its query; texts in it escaped by cli_escape()
 * @param body  borrowed; NULL: none
 * @param out   a new reference, on CLI_DONE only */
enum cli_exit cli_call(struct cli *cli, const char *method, const char *path, const struct json_t *body,
                       struct json_t **out) MUST_USE;
/** A GET for which 404 is no failure. @param out  NULL then */
enum cli_exit cli_get_if_there(struct cli *cli, const char *path, struct json_t **out) MUST_USE;
/** Reads a list page by page, and keeps the rows that its filters ask for.
 * @param out  a new array  @param limit  0: all, which fails past CLI_ROWS_MAX */
enum cli_exit cli_list(struct cli *cli, const char *path, uint64_t limit, struct json_t **out) MUST_USE;
/** The same from a cursor on. @param place  that cursor, which is moved behind the last row; NULL: as cli_list() */
enum cli_exit cli_list_from(struct cli *cli, const char *path, uint64_t limit, const char **place,
                            struct json_t **out) MUST_USE;
#define CLI_PAGE_ROWS 1000u
#define CLI_ROWS_MAX  100000u /* held for one printed list; an export holds none */
/** One page of at most `rows`. @param cursor  NULL for the first page; set for the next one, NULL after the
 * last
 * @param out  a new array */
enum cli_exit cli_page(struct cli *cli, const char *path, uint64_t rows, const char **cursor,
                       struct json_t **out) MUST_USE;
/** The same for a page of lines, which is appended to `out`. */
enum cli_exit cli_page_lines(struct cli *cli, const char *path, const char **cursor,
                             struct bytes *out) MUST_USE;
/** Percent-encodes a path segment or a query value. */
const char *cli_escape(struct cli *cli, const char *text);
/** Adds `name=value` to a path, with '?' or '&'; leaves the path alone when value is NULL. */
const char *cli_query(struct cli *cli, const char *path, const char *name, const char *value);
/** `path` with the --consistency that was asked for. */
const char *cli_read_path(struct cli *cli, const char *path);
/** "a,b" as an array of texts. */
struct json_t *cli_split(const char *list);
/** The client for this invocation's URL list; NULL after a sentence on stderr. */
struct cluster_client *cli_client(struct cli *cli);

/* --- confirm.c --- */

/** Asks before a terminal action: on a terminal by typing `word`, elsewhere by --yes or
 * AUTONOMY_ASSUME_YES=1.
 * @param effect  "rolls plan \"p-7\" back for good"  @return CLI_DONE or CLI_FAILED after a sentence */
enum cli_exit confirm(struct cli *cli, const char *effect, const char *word) MUST_USE;
/** Asks for a word on the terminal. @return NULL: with --yes, or without a terminal, nobody is asked */
const char *confirm_ask(struct cli *cli, const char *question);

/* --- rollback.c --- */

/** Prints what rollback of `resource` would do now (POST /v1/rollback/preview). */
enum cli_exit rollback_show_preview(struct cli *cli, const char *target, const char *resource,
                                    const char *strategy);
