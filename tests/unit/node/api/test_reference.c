/* Goal: the tables of routes in docs/reference/http-api.md can't drift from the program.
 * Method: a comment `routes: PATH ...` in the page stands before the table of the routes below these paths.
 * The page is written anew with tables printed from those that the node works by, and compared byte by byte;
 * AUTONOMY_WRITE_REFERENCE=1 keeps what was written. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "fsm/access/roles.h"
#include "node/http/argument.h"
#include "node/http/router.h"

#define PAGE        "docs/reference/http-api.md"
#define MARK        "<!-- routes:"
#define PERMISSIONS "<!-- permissions -->"
#define INTERNAL    "/v1/internal/"

static bool in_path(const struct route *route, const char *name)
{
    char parameter[64];
    snprintf(parameter, sizeof parameter, "{%s}", name);
    return strstr(route->path, parameter) != NULL;
}

static void print_members(const struct schema *schema, const struct route *taken_by, struct bytes *out)
{
    const char *separator = "{";
    for (size_t i = 0; i < schema->field_count; i++) {
        const struct field *field = &schema->fields[i];
        if (field->hidden || (taken_by != NULL && in_path(taken_by, field->name)))
            continue;
        const bool optional = taken_by != NULL ? !field->required : field->omit_empty;
        bytes_printf(out, "%s%s%s", separator, field->name, optional ? "?" : "");
        separator = ", ";
        if (strcmp(field->name, "items") == 0) {
            bytes_append_text(out, ": [");
            print_members(field->schema, NULL, out);
            bytes_append_text(out, "]");
        }
        for (uint32_t word = 0; taken_by != NULL && field->type == FIELD_ENUM && word < field->names_count;
             word++)
            bytes_printf(out, "%s%s", word == 0 ? ": " : " or ", field->names[word]);
    }
    bytes_append_text(out, *separator != '{' ? "}" : taken_by != NULL ? "{}" : "{...}");
}

static void print_taken(const struct route *route, struct bytes *out)
{
    char own[256] = "";
    const char *separator = "?", *rest = own, *name;
    if (route->query != NULL)
        snprintf(own, sizeof own, "%s", route->query);
    for (char *at = own; (name = strsep(&at, " ")) != NULL && *rest != '\0'; separator = "&")
        bytes_printf(out, "%s%s%s=", *separator == '?' ? "`" : "", separator, name);
    if (*own != '\0')
        bytes_append_text(out, "`");
    if (route_body(route) == NULL)
        return;
    bytes_append_text(out, *own != '\0' ? " `" : "`");
    print_members(route_body(route), route, out);
    bytes_append_text(out, "`");
}

/* The first route that answers the same is described, the others point to it. */
static const struct route *first_with(const struct schema *answer)
{
    uint32_t count;
    const struct route *routes = route_all(&count);
    for (uint32_t i = 0; i < count; i++)
        if (routes[i].answers[0] == answer)
            return &routes[i];
    return NULL;
}

static void print_answers(const struct route *route, struct bytes *out)
{
    const struct route *first = route->answers[0] != NULL ? first_with(route->answers[0]) : route;
    if (route->content != NULL) {
        bytes_printf(out, "`%.*s`", (int)strcspn(route->content, ";"), route->content);
    } else if (first != route) {
        bytes_printf(out, "as %s `%s`", first->method, first->path);
    } else {
        for (uint32_t i = 0; i < ROUTE_ANSWERS_MAX && route->answers[i] != NULL; i++) {
            bytes_append_text(out, i > 0 ? " or `" : "`");
            print_members(route->answers[i], NULL, out);
            bytes_append_text(out, "`");
        }
    }
}

static bool below(const char *path, const char *prefixes)
{
    char words[256];
    const size_t length = strcspn(prefixes, "\n");
    assert_true(length < sizeof words);
    memcpy(words, prefixes, length);
    words[length] = '\0';
    char *rest = words, *prefix;
    while ((prefix = strsep(&rest, " ")) != NULL)
        if (*prefix == '/' && strncmp(path, prefix, strlen(prefix)) == 0 &&
            strchr("/", path[strlen(prefix)]) != NULL)
            return true;
    return false;
}

/* @return how many there are */
static uint32_t print_table(const char *prefixes, struct bytes *out)
{
    uint32_t count, printed = 0;
    const struct route *routes = route_all(&count);
    bytes_append_text(out, "| request | what it does | takes | answers |\n| --- | --- | --- | --- |\n");
    for (uint32_t i = 0; i < count; i++) {
        if (!below(routes[i].path, prefixes))
            continue;
        bytes_printf(out, "| %s `%s` | %s | ", routes[i].method, routes[i].path, routes[i].about);
        print_taken(&routes[i], out);
        bytes_append_text(out, " | ");
        print_answers(&routes[i], out);
        bytes_append_text(out, " |\n");
        printed++;
    }
    return printed;
}

/** Who has a permission, and what he may ask with it. */
static void print_permission(const char *permission, struct bytes *out)
{
    uint32_t count, printed = 0;
    const struct route *routes = route_all(&count);
    bytes_printf(out, "| %s%s%s |", *permission ? "`" : "",
                 *permission ? permission : "none: any authenticated client", *permission ? "`" : "");
    for (uint32_t role = 0; role < ROLE_COUNT; role++)
        bytes_append_text(out, roles_have(1ull << role, permission) ? " yes |" : " |");
    for (uint32_t i = 0; i < count; i++)
        if (!routes[i].open && strncmp(routes[i].path, INTERNAL, strlen(INTERNAL)) != 0 &&
            strcmp(route_permission(&routes[i]), permission) == 0)
            bytes_printf(out, "%s %s `%s`", printed++ > 0 ? "," : "", routes[i].method, routes[i].path);
    bytes_append_text(out, " |\n");
}

static void print_permissions(struct bytes *out)
{
    uint32_t count;
    const struct route *routes = route_all(&count);
    bytes_append_text(out, "| permission |");
    for (uint32_t role = 0; role < ROLE_COUNT; role++)
        bytes_printf(out, " %s |", role_names[role]);
    bytes_append_text(out, " for |\n| --- |");
    for (uint32_t role = 0; role <= ROLE_COUNT; role++)
        bytes_append_text(out, " --- |");
    bytes_append_text(out, "\n");
    for (uint32_t i = 0; i < count; i++) {
        const char *permission = route_permission(&routes[i]);
        bool before = routes[i].open || strncmp(routes[i].path, INTERNAL, strlen(INTERNAL)) == 0;
        for (uint32_t j = 0; j < i && !before; j++)
            before = !routes[j].open && strcmp(route_permission(&routes[j]), permission) == 0;
        if (!before)
            print_permission(permission, out);
    }
}

static void reference_page_has_the_tables(void **state)
{
    static char page[1u << 18];
    struct bytes out;
    uint32_t count, printed = 0, wanted = 0;
    (void)state;
    bytes_init(&out, 0);
    FILE *file = fopen(PAGE, "r");
    assert_non_null(file);
    const size_t length = fread(page, 1, sizeof page - 1, file);
    fclose(file);
    bool table = false; /* the old one is passed over */
    for (const char *line = page; *line != '\0';) {
        const size_t bytes = strcspn(line, "\n") + 1;
        table = table && *line == '|';
        if (!table)
            bytes_append(&out, line, bytes);
        if (strncmp(line, PERMISSIONS, strlen(PERMISSIONS)) == 0) {
            print_permissions(&out);
            table = true;
        }
        if (strncmp(line, MARK, strlen(MARK)) == 0) {
            printed += print_table(line + strlen(MARK), &out);
            table = true;
        }
        line += bytes;
    }
    const struct route *routes = route_all(&count);
    for (uint32_t i = 0; i < count; i++)
        wanted += strncmp(routes[i].path, INTERNAL, strlen(INTERNAL)) != 0;
    const bool same = out.length == length && memcmp(out.data, page, length) == 0;
    if (!same && getenv("AUTONOMY_WRITE_REFERENCE") != NULL) {
        file = fopen(PAGE, "w");
        assert_non_null(file);
        assert_int_equal(fwrite(out.data, 1, out.length, file), out.length);
        assert_int_equal(fclose(file), 0);
    } else if (!same) {
        fail_msg("write it anew: AUTONOMY_WRITE_REFERENCE=1 unit_node_api_test_reference");
    }
    bytes_done(&out);
    assert_int_equal(printed, wanted); /* each once */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(reference_page_has_the_tables)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
