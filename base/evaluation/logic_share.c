/* fractional: shares of all subjects, the same subject always in the same one.
 *
 * The bucketing value is hashed to 32 bits, and the place of that number among all of them is the place among the
 * weights. Every client of the format does the same, so that a program that evaluates by itself agrees with a node. */
#include <math.h>
#include <string.h>

#include "base/evaluation/logic_internal.h"

#define WEIGHTS_MAX 2147483647.0 /* all together */

static uint32_t rotate(uint32_t value, int by)
{
    return value << by | value >> (32 - by);
}

static uint32_t mix(uint32_t word)
{
    return rotate(word * 0xcc9e2d51u, 15) * 0x1b873593u;
}

/* MurmurHash3 for 32 bits, with seed 0. */
static uint32_t hash(struct span text)
{
    const uint8_t *at = text.data;
    size_t left = text.bytes;
    uint32_t state = 0, word = 0;
    for (; left >= 4; left -= 4, at += 4) {
        word = (uint32_t)at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
        state = rotate(state ^ mix(word), 13) * 5 + 0xe6546b64u;
    }
    word = 0;
    for (size_t i = left; i > 0; i--)
        word = word << 8 | at[i - 1];
    state ^= mix(word);
    state ^= (uint32_t)text.bytes;
    state = (state ^ state >> 16) * 0x85ebca6bu;
    state = (state ^ state >> 13) * 0xc2b2ae35u;
    return state ^ state >> 16;
}

/* Whose share it is, unless the rule says something else: this flag's key and the targeting key. */
static bool usual_subject(struct evaluation *self, struct span *out)
{
    const json_t *key = json_object_get(self->subject->context, "targetingKey");
    if (!json_is_string(key) || json_string_length(key) == 0) {
        logic_problem(self, "fractional: the context has no targetingKey");
        return false;
    }
    const size_t flag_bytes = strlen(self->subject->flag_key), key_bytes = json_string_length(key);
    char *text = logic_room(self, flag_bytes + key_bytes);
    if (text == NULL)
        return false;
    memcpy(text, self->subject->flag_key, flag_bytes);
    memcpy(text + flag_bytes, json_string_value(key), key_bytes);
    *out = span_of(text, flag_bytes + key_bytes);
    return true;
}

/* A share is a list, as a rule or as a constant: [result, weight]. */
static bool is_share(const struct logic_node *node)
{
    return node->is_constant ? node->constant.kind == LOGIC_LIST : node->operation == NULL;
}

static struct logic_value share_part(struct evaluation *self, const struct logic_node *share,
                                     uint32_t position)
{
    if (!share->is_constant)
        return logic_run(self, &share->arguments[position]);
    return logic_list_at(&share->constant, position);
}

static uint32_t share_parts(const struct logic_node *share)
{
    return share->is_constant ? logic_list_count(&share->constant) : share->count;
}

/* @return false: it is no whole number */
static bool weight_of(struct evaluation *self, const struct logic_node *share, double *out)
{
    *out = 1;
    if (share_parts(share) < 2)
        return true;
    const struct logic_value weight = share_part(self, share, 1);
    if (weight.kind == LOGIC_NULL)
        return true;
    if (weight.kind != LOGIC_NUMBER || weight.number != floor(weight.number) || weight.number > WEIGHTS_MAX) {
        logic_problem(self, "fractional: a weight is no whole number up to 2147483647");
        return false;
    }
    *out = weight.number < 0 ? 0 : weight.number; /* a rollout's formula may begin below 0 */
    return true;
}

static struct logic_value choose(struct evaluation *self, const struct logic_node *shares, uint32_t count,
                                 struct span subject)
{
    double total = 0, weight, end = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!weight_of(self, &shares[i], &weight))
            return logic_null();
        total += weight;
    }
    if (total > WEIGHTS_MAX) {
        logic_problem(self, "fractional: the weights are more than 2147483647 together");
        return logic_null();
    }
    const double place = (double)((uint64_t)hash(subject) * (uint64_t)total >> 32);
    for (uint32_t i = 0; i < count; i++) {
        (void)weight_of(self, &shares[i], &weight);
        end += weight;
        if (place < end)
            return share_part(self, &shares[i], 0);
    }
    return logic_null(); /* all weights are 0 */
}

struct logic_value logic_share(struct evaluation *self, const struct logic_node *node)
{
    const struct logic_node *shares = node->arguments;
    uint32_t count = node->count;
    struct span subject;
    if (!is_share(&shares[0])) {
        const struct logic_value given = logic_run(self, &shares[0]);
        shares++;
        count--;
        if (given.kind == LOGIC_TEXT)
            return choose(self, shares, count, given.text);
        if (given.kind != LOGIC_NULL) {
            logic_problem(self, "fractional: what it divides by is no text; make it one with cat");
            return logic_null();
        }
    }
    return usual_subject(self, &subject) ? choose(self, shares, count, subject) : logic_null();
}

/* --- before it is ever evaluated --- */

const char *logic_share_check(const struct logic_node *node)
{
    for (uint32_t i = is_share(&node->arguments[0]) ? 0 : 1; i < node->count; i++) {
        const struct logic_node *share = &node->arguments[i];
        if (!is_share(share) || share_parts(share) < 1 || share_parts(share) > 2)
            return "each share is a list such as [\"on\", 10]: a result and its weight";
        if (share_parts(share) == 1 || (!share->is_constant && !share->arguments[1].is_constant))
            continue;
        const struct logic_value weight =
            share->is_constant ? logic_list_at(&share->constant, 1) : share->arguments[1].constant;
        if (weight.kind != LOGIC_NUMBER || weight.number != floor(weight.number) || weight.number < 0 ||
            weight.number > WEIGHTS_MAX)
            return "a weight is a whole number within 0 .. 2147483647";
    }
    return NULL;
}

bool logic_share_results(const struct logic_node *node, logic_visit_fn *each, void *context)
{
    for (uint32_t i = is_share(&node->arguments[0]) ? 0 : 1; i < node->count; i++) {
        const struct logic_node *share = &node->arguments[i];
        const struct logic_node constant = {
            .is_constant = true,
            .constant = share->is_constant ? logic_list_at(&share->constant, 0) : logic_null()};
        if (!each(context, share->is_constant ? &constant : &share->arguments[0]))
            return false;
    }
    return true;
}
