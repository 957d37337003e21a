/* Reading flags and kill switches: what is built in stands in lists beside what is stored. */
#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/schema/json_text.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/flags/staging.h"

/* Fuzzed by: state */

#define VIEW_ARENA_BYTES (16u * 1024u * 1024u)

json_t *flag_value_json(struct span value)
{
    json_t *json;
    if (value.bytes == 0 || value_to_json(value, &json, NULL) != ERROR_OK)
        return json_null();
    return json;
}

static json_t *key_json(const struct flag *flag)
{
    return json_stringn(flag->key, strcspn(flag->key, "@"));
}

static void add_own_rules(const struct flag *flag, json_t *object)
{
    json_object_update_new(object, json_pack("{s:o*, s:s*}", "has_own_definition",
                                             flag_has_own_rules(flag) ? json_true() : NULL, "set_aside",
                                             flag->set_aside));
}

json_t *flag_json(const struct flag_evaluation *evaluation, uint64_t index)
{
    const struct flag *flag = &evaluation->flag;
    json_t *object = json_pack(
        "{s:o, s:s, s:o, s:o, s:o, s:o, s:I, s:s, s:o, s:I, s:o, s:b, s:o, s:o, s:o}", "key", key_json(flag),
        "type", flag_type_names[flag->type], "value", flag_value_json(evaluation->value), "stored",
        flag_value_json(flag->value), "default", flag_value_json(flag->fallback), "safe",
        flag_value_json(flag->safe), "version", (json_int_t)flag->version, "reason",
        flag_reason_names[evaluation->reason], "switch", json_of_text(evaluation->switch_name), "index",
        (json_int_t)index, "description", json_of_text(flag->description), "built_in", flag->built_in,
        "changed_by", json_of_text(flag->actor), "changed_at", json_of_time(flag->updated_ms),
        "change_reason", json_of_text(flag->reason));
    if (object != NULL && flag->definition.bytes > 0)
        json_object_set_new(object, "definition", flag_value_json(flag->definition));
    if (flag->on_is_safe)
        json_object_set_new(object, "on_is_safe", json_true());
    if (evaluation->staged_by != NULL)
        json_object_set_new(object, "staged_by", json_string(evaluation->staged_by));
    if (environment_suffix(flag->key) != NULL)
        json_object_update_new(object, json_pack("{s:s, s:b}", "environment", environment_suffix(flag->key),
                                                 "follows", flag->follows));
    add_own_rules(flag, object);
    return object;
}

static void pack_text(struct bytes *out, const char *key, const char *text)
{
    value_text(out, key, text_given(text) ? text : NULL);
}

void flag_pack(const struct flag_evaluation *evaluation, uint64_t index, struct bytes *out)
{
    const struct flag *flag = &evaluation->flag;
    /* In the order in which value_from_json() packs: digests rely on it. */
    value_map(out, (flag->definition.bytes > 0 ? 16u : 15u) + flag->on_is_safe);
    value_bool(out, "built_in", flag->built_in);
    pack_text(out, "change_reason", flag->reason);
    value_time(out, "changed_at", flag->updated_ms);
    pack_text(out, "changed_by", flag->actor);
    value_packed(out, "default", flag->fallback);
    if (flag->definition.bytes > 0)
        value_packed(out, "definition", flag->definition);
    pack_text(out, "description", flag->description);
    value_u64(out, "index", index);
    value_text(out, "key", flag->key);
    if (flag->on_is_safe)
        value_bool(out, "on_is_safe", true);
    value_text(out, "reason", flag_reason_names[evaluation->reason]);
    value_packed(out, "safe", flag->safe);
    value_packed(out, "stored", flag->value);
    pack_text(out, "switch", evaluation->switch_name);
    value_text(out, "type", flag_type_names[flag->type]);
    value_packed(out, "value", evaluation->value);
    value_u64(out, "version", flag->version);
}

/* In the order of flag_json(), in which the command line shows the members. */
static void pack_to_show(const struct flag_evaluation *evaluation, uint64_t index, struct bytes *out)
{
    const struct flag *flag = &evaluation->flag;
    value_map(out,
              (flag->definition.bytes > 0 ? 16u : 15u) + flag->on_is_safe + (evaluation->staged_by != NULL));
    value_text(out, "key", flag->key);
    value_text(out, "type", flag_type_names[flag->type]);
    value_packed(out, "value", evaluation->value);
    value_packed(out, "stored", flag->value);
    value_packed(out, "default", flag->fallback);
    value_packed(out, "safe", flag->safe);
    value_u64(out, "version", flag->version);
    value_text(out, "reason", flag_reason_names[evaluation->reason]);
    pack_text(out, "switch", evaluation->switch_name);
    value_u64(out, "index", index);
    pack_text(out, "description", flag->description);
    value_bool(out, "built_in", flag->built_in);
    pack_text(out, "changed_by", flag->actor);
    value_time(out, "changed_at", flag->updated_ms);
    pack_text(out, "change_reason", flag->reason);
    if (flag->definition.bytes > 0)
        value_packed(out, "definition", flag->definition);
    if (flag->on_is_safe)
        value_bool(out, "on_is_safe", true);
    if (evaluation->staged_by != NULL)
        value_text(out, "staged_by", evaluation->staged_by);
}

json_t *kill_switch_json(const struct kill_switch *self)
{
    json_t *last_reset =
        self->reset_ms == 0
            ? json_null()
            : json_pack("{s:o, s:o, s:o, s:o, s:o, s:b}", "reset_at", json_of_time(self->reset_ms),
                        "reset_by", json_of_text(self->reset_by), "approver", json_of_text(self->approver),
                        "reason", json_of_text(self->reset_reason), "root_cause",
                        json_of_text(self->root_cause), "forced", self->forced);
    json_t *object = json_pack("{s:s, s:o, s:b, s:I, s:o, s:o, s:o, s:o, s:b}", "name", self->name,
                               "description", json_of_text(self->description), "active", self->active,
                               "version", (json_int_t)self->version, "activated_at",
                               self->active ? json_of_time(self->activated_ms) : json_null(), "activated_by",
                               self->active ? json_of_text(self->activated_by) : json_null(), "reason",
                               self->active ? json_of_text(self->activate_reason) : json_null(), "last_reset",
                               last_reset, "built_in", self->built_in);
    if (object == NULL)
        return NULL;
    if (self->asked.by != NULL)
        json_object_set_new(object, "reset_asked", schema_to_json(&switch_asked_schema, &self->asked));
    if (self->until_ms != 0)
        json_object_set_new(object, "until", json_of_time(self->until_ms));
    if (self->artifact_count > 0)
        json_object_set_new(object, "artifacts", json_array());
    for (size_t i = 0; i < self->artifact_count; i++)
        json_array_append_new(json_object_get(object, "artifacts"), json_string(self->artifacts[i]));
    if (self->all) {
        json_object_set_new(object, "all", json_true());
    } else if (text_given(self->prefix)) {
        json_object_set_new(object, "prefix", json_string(self->prefix));
    } else {
        json_t *flags = json_array();
        for (size_t i = 0; i < self->flag_count; i++)
            json_array_append_new(flags, json_string(self->flags[i]));
        json_object_set_new(object, "flags", flags);
    }
    return object;
}

void apply_answer_json(struct apply *apply, json_t *object)
{
    CHECK(json_is_object(object), "an answer is an object");
    struct bytes *body = apply_answer(apply);
    CHECK(value_from_json(object, body, NULL) == ERROR_OK && !body->overflow, "the answer can't be packed");
    json_decref(object);
}

json_t *flag_changes_json(const struct flag *flags, size_t count)
{
    json_t *changes = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(changes, json_pack("{s:o, s:s*, s:o, s:I}", "key", key_json(&flags[i]),
                                                 "environment", environment_suffix(flags[i].key), "value",
                                                 flag_value_json(flags[i].value), "version",
                                                 (json_int_t)flags[i].version));
    return json_pack("{s:o}", "changes", changes);
}

void apply_answer_add(struct apply *apply, const char *name, const char *text)
{
    json_t *answer = flag_value_json(bytes_span(&apply->body));
    if (json_object_set_new(answer, name, json_string(text)) == 0)
        apply_answer_json(apply, answer);
}

/* --- what is inside a definition --- */

bool flag_definitions_differ_only_in(struct span a, struct span b, const char *member)
{
    json_t *one = flag_value_json(a), *other = flag_value_json(b);
    json_object_del(one, member);
    json_object_del(other, member);
    const bool are_same = json_equal(one, other);
    json_decref(one);
    json_decref(other);
    return are_same;
}

bool flag_has_only_value(const struct flag *flag, struct span value)
{
    json_t *definition = flag_value_json(flag->definition);
    const bool has_targeting = json_object_size(json_object_get(definition, "targeting")) > 0;
    json_decref(definition);
    return flag->value.bytes > 0 ? span_equal(flag->value, value)
                                 : !has_targeting && span_equal(flag->fallback, value);
}

struct needs_walk {
    struct reader reader;
    void (*visit)(void *context, const struct flag *flag);
    void *context;
};

static bool visit_if_needy(void *context, struct span key, struct span value)
{
    const struct needs_walk *walk = context;
    struct flag flag;
    (void)key;
    SCOPED_ARENA(one, VIEW_ARENA_BYTES);
    if (reader_unpack(walk->reader, &flag_schema, value, &one, &flag) && flag.need_count > 0)
        walk->visit(walk->context, &flag);
    return true;
}

void flag_each_with_needs(struct reader reader, void (*visit)(void *context, const struct flag *flag),
                          void *context)
{
    const struct store_key all = store_key1('f', span_of(NULL, 0));
    reader_scan(reader, &all, false, visit_if_needy, &(struct needs_walk){reader, visit, context});
}

/* --- lists --- */

static_assert(FLAGS_MAX <= VIEW_PAGE_ROWS_MAX && KILL_SWITCH_ROWS_MAX <= VIEW_PAGE_ROWS_MAX,
              "a search reads all names for one page");

typedef const char *built_in_fn(size_t position); /* NULL past the last */

struct name_list {
    const struct page *page;
    uint32_t environment;
    struct arena arena;
    const char **names; /* stored ones, in order */
    uint32_t count, count_max;
};

static bool gather_name(void *context, struct span key, struct span value)
{
    struct name_list *list = context;
    (void)value;
    if (!page_finds(list->page, span_of(key.data + 1, key.bytes - 1)))
        return true;
    list->names[list->count++] = arena_text(&list->arena, (const char *)key.data + 1, key.bytes - 1);
    return list->count < list->count_max;
}

static bool cursor_read(const char *cursor, char name[NAME_BYTES_MAX + 1])
{
    const size_t length = strlen(cursor) / 2;
    if (length == 0 || length > NAME_BYTES_MAX || !hex_decode(cursor, name, length))
        return false;
    name[length] = '\0';
    return strlen(name) == length && wide_name_valid(name);
}

static bool stored_too(const struct name_list *list, const char *name)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (strcmp(list->names[i], name) == 0)
            return true;
    return false;
}

/* The next name of both lists together, after `last`; NULL at the end. */
static const char *next_name(const struct name_list *list, built_in_fn *built_in, uint32_t *at,
                             const char *last)
{
    const char *stored = *at < list->count ? list->names[*at] : NULL, *own = NULL;
    for (size_t i = 0; (own = built_in(i)) != NULL; i++)
        if (strcmp(own, last) > 0 && page_finds(list->page, span_text(own)) && !stored_too(list, own))
            break;
    if (own != NULL && (stored == NULL || strcmp(own, stored) < 0))
        return own;
    *at += stored != NULL;
    return stored;
}

typedef json_t *item_fn(struct view *view, uint32_t environment, const char *name, const char *switch_name);

/* @param covered  the names are of flags: each item is told which kill switch covers it */
static json_t *fill_page(struct view *self, struct name_list *list, built_in_fn *built_in, const char *last,
                         uint32_t limit, item_fn *item, bool covered)
{
    const char **names = arena_new(&list->arena, (limit + 1) * sizeof *names), *name = last;
    const char **switches = arena_new(&list->arena, (limit + 1) * sizeof *switches);
    json_t *items = json_array();
    uint32_t at = 0, count = 0, shown = 0;
    while (count <= limit && (name = next_name(list, built_in, &at, name)) != NULL)
        names[count++] = name;
    if (covered)
        kill_switch_cover(view_reader(self), names, count, &list->arena, switches);
    for (size_t room = 0; shown < count && shown < limit && room < VIEW_PAGE_ROOM_MAX; shown++) {
        json_t *one = item(self, list->environment, names[shown], switches[shown]);
        if (one == NULL)
            break; /* a latched error */
        room += json_room(one);
        json_array_append_new(items, one);
        last = names[shown];
    }
    char hex[2 * NAME_BYTES_MAX + 1];
    hex_encode(last, strlen(last), hex);
    return json_pack("{s:o, s:o}", "items", items, "next_cursor",
                     shown == count ? json_null() : json_string(hex));
}

static enum error_code list_names(struct view *self, uint32_t environment, char prefix, built_in_fn *built_in,
                                  const struct page *page, item_fn *item, struct json_t **out,
                                  struct error *error)
{
    char last[NAME_BYTES_MAX + 1] = "";
    if (page->limit == 0 || page->limit > PAGE_LIMIT_MAX)
        return error_set(error, ERROR_INVALID, "limit: %u is not within 1 .. %u", page->limit,
                         PAGE_LIMIT_MAX);
    if (page->cursor != NULL && !cursor_read(page->cursor, last))
        return error_set(error, ERROR_INVALID, "cursor: not one that this list gave");
    struct name_list list = {.page = page, .environment = environment, .count_max = page->limit + 1};
    arena_init(&list.arena, VIEW_ARENA_BYTES);
    list.names = arena_new(&list.arena, list.count_max * sizeof *list.names);
    const struct store_key all = store_key1(prefix, span_of(NULL, 0));
    struct store_key first = store_key1(prefix, span_text(last));
    if (page->cursor != NULL)
        store_key_append_u8(&first, 0);
    const struct store_key limit = store_key_after(&all);
    view_scan_range(self, &first, &limit, false, gather_name, &list);
    json_t *answer = fill_page(self, &list, built_in, last, page->limit, item, prefix == 'f');
    arena_done(&list.arena);
    const enum error_code code = view_result(self, error);
    if (code == ERROR_OK)
        *out = answer;
    else
        json_decref(answer);
    return code;
}

/* --- flags --- */

static const struct flag_evaluation *add_plan(struct view *view, struct flag_evaluation *evaluation,
                                              struct arena *arena)
{
    const struct staging staging = staging_read(view_reader(view), arena);
    const struct staged_change *change = staging_find_flag(&staging, evaluation->flag.key);
    evaluation->staged_by = change != NULL ? change->plan_id : NULL;
    return evaluation;
}

/* What the other environments have of their own: a value, a definition, or a staged change. */
static void add_environments(struct view *view, const struct environments *all, const char *key,
                             const char *switch_name, struct arena *arena, json_t *json)
{
    json_t *others = json_object();
    for (uint32_t i = PRODUCTION + 1; i < all->count; i++) {
        struct flag_evaluation own = {0};
        if (!flag_evaluate_under(view_reader(view), environment_qualify(all, i, key, arena), switch_name,
                                 arena, &own) ||
            (add_plan(view, &own, arena)->staged_by == NULL && own.flag.follows &&
             own.flag.own_rules.bytes == 0))
            continue;
        json_t *one = json_pack("{s:o, s:o, s:s*}", "value", flag_value_json(own.value), "stored",
                                own.flag.follows ? json_null() : flag_value_json(own.flag.value), "staged_by",
                                own.staged_by);
        add_own_rules(&own.flag, one);
        json_object_set_new(others, all->names[i], one);
    }
    if (json_object_size(others) > 0)
        json_object_set(json, "environments", others);
    json_decref(others);
}

static json_t *flag_item(struct view *view, uint32_t environment, const char *key, const char *switch_name)
{
    struct flag_evaluation evaluation;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const struct environments all = environments_read(view_reader(view), &arena);
    json_t *json = NULL;
    if (flag_evaluate_under(view_reader(view), environment_qualify(&all, environment, key, &arena),
                            switch_name, &arena, &evaluation))
        json =
            view_shown(view, flag_json(add_plan(view, &evaluation, &arena), view_index(view)), "flag", key);
    if (json != NULL && environment == PRODUCTION)
        add_environments(view, &all, key, switch_name, &arena, json);
    return json;
}

/* One object, or the sentence that there is none. */
static enum error_code answer_one(struct view *self, json_t *object, const char *what, const char *name,
                                  json_t **out, struct error *error)
{
    enum error_code code = view_result(self, error);
    if (code == ERROR_OK && object == NULL)
        code = error_set(error, ERROR_NOT_FOUND, "there is no %s \"%.128s\"", what, name);
    if (code == ERROR_OK)
        *out = object;
    else if (object != NULL)
        json_decref(object);
    return code;
}

enum error_code view_flag(struct view *self, const char *key, struct json_t **out, struct error *error)
{
    return view_flag_in(self, PRODUCTION, key, out, error);
}

enum error_code view_flag_in(struct view *self, uint32_t environment, const char *key, struct json_t **out,
                             struct error *error)
{
    const char *switch_name = NULL;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    if (wide_name_valid(key))
        (void)kill_switch_covering(view_reader(self), key, &arena, &switch_name);
    return answer_one(self, wide_name_valid(key) ? flag_item(self, environment, key, switch_name) : NULL,
                      "flag", key, out, error);
}

static bool has_other_environments(struct view *view, const char *key, struct arena *arena)
{
    const struct environments all = environments_read(view_reader(view), arena);
    if (all.count == 0)
        return false;
    json_t *json = json_object();
    add_environments(view, &all, key, NULL, arena, json);
    const bool has_some = json_object_size(json) > 0;
    json_decref(json);
    return has_some;
}

bool view_flag_packed(struct view *view, const char *key, struct bytes *out)
{
    struct flag_evaluation evaluation;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const bool found = wide_name_valid(key) && !has_other_environments(view, key, &arena) &&
                       flag_evaluate(view_reader(view), key, &arena, &evaluation) &&
                       view_result(view, NULL) == ERROR_OK;
    if (found)
        pack_to_show(add_plan(view, &evaluation, &arena), view_index(view), out);
    return found;
}

enum error_code view_flags(struct view *self, const struct page *page, struct json_t **out,
                           struct error *error)
{
    return view_flags_in(self, PRODUCTION, page, out, error);
}

enum error_code view_flags_in(struct view *self, uint32_t environment, const struct page *page,
                              struct json_t **out, struct error *error)
{
    return list_names(self, environment, 'f', flag_built_in_at, page, flag_item, out, error);
}

enum error_code view_flags_all(struct view *self, struct json_t **out, struct error *error)
{
    json_t *all = json_array(), *page = NULL;
    const char *cursor = NULL;
    enum error_code code;
    do {
        const struct page next = {.limit = PAGE_LIMIT_MAX, .cursor = cursor};
        json_t *before = page;
        page = NULL;
        code = view_flags(self, &next, &page, error);
        json_decref(before);
        json_array_extend(all, json_object_get(page, "items"));
        cursor = json_string_value(json_object_get(page, "next_cursor"));
    } while (code == ERROR_OK && cursor != NULL);
    json_decref(page);
    if (code == ERROR_OK)
        *out = all;
    else
        json_decref(all);
    return code;
}

/* --- kill switches --- */

static const char *built_in_switch(size_t position)
{
    return position == 0 ? FLAG_DISABLE_NEW : NULL;
}

static json_t *switch_item(struct view *view, uint32_t environment, const char *name, const char *switch_name)
{
    struct kill_switch self;
    (void)environment, (void)switch_name; /* it holds everywhere, and none covers it */
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    json_t *json = NULL;
    if (kill_switch_read(view_reader(view), name, &arena, &self))
        json = view_shown(view, kill_switch_json(&self), "kill switch", name);
    return json;
}

enum error_code view_switch(struct view *self, const char *name, struct json_t **out, struct error *error)
{
    return answer_one(self, name_valid(name) ? switch_item(self, PRODUCTION, name, NULL) : NULL,
                      "kill switch", name, out, error);
}

enum error_code view_switches(struct view *self, const struct page *page, struct json_t **out,
                              struct error *error)
{
    return list_names(self, PRODUCTION, 'k', built_in_switch, page, switch_item, out, error);
}
