#include "node/retired/explain.h"

#include "base/bytes.h"
#include "node/requests/status.h"

#define NAMES_BYTES 160u

const char *explain_name(const struct service *service, const struct consensus_member *member)
{
    const char *name = member_name(service, member->node_id);
    return name[0] != '\0' ? name : member->address;
}

static const char *list_names(const struct service *service, uint32_t bits, const char *separator,
                              char out[NAMES_BYTES])
{
    SCOPED_BYTES(names, 0);
    for (uint32_t i = 0; i < service->now.member_count; i++)
        if ((service->now.members[i].bit & bits) != 0)
            bytes_printf(&names, "%s%s", names.length > 0 ? separator : "",
                         explain_name(service, &service->now.members[i]));
    (void)text_print(out, NAMES_BYTES, "%.*s", (int)names.length,
                     names.length > 0 ? (const char *)names.data : "");
    return out;
}

static void explain_verdict(const struct service *service, const struct choice *choice, bool has_asked,
                            struct bytes *out)
{
    char names[NAMES_BYTES], argument[NAMES_BYTES];
    const struct consensus_member *furthest = member_configured(service, choice->node_id);
    switch (choice->verdict) {
    case CHOICE_MEMBER_RUNS:
        bytes_printf(out,
                     has_asked
                         ? "No converted state can be had from %s. If an older version runs there, upgrade "
                           "all nodes, or install the old version here again. If that node never finished "
                           "joining, stop it"
                         : "It asks %s for a converted state",
                     list_names(service, choice->running, ", ", names));
        return;
    case CHOICE_NO_MAJORITY:
        bytes_printf(
            out,
            "It waits for %s: start all nodes with this version. If the majority is gone for good, stop "
            "the rest, and run `autonomyd recover force-quorum --dry-run` on each",
            choice->absent != 0 ? list_names(service, choice->absent, ", ", names) : "the other members");
        return;
    case CHOICE_MEMBER_ABSENT:
        bytes_printf(
            out,
            "It waits for %s: start all nodes with this version. To give up a member that is gone for "
            "good, run `autonomyd recover convert --without %s` on this node's machine",
            list_names(service, choice->absent, ", ", names),
            list_names(service, choice->absent, ",", argument));
        return;
    case CHOICE_NO_STATE:
        bytes_append_text(out,
                          "No node that could convert it has a sound state: restore the last backup with "
                          "`autonomyd backup restore`");
        return;
    case CHOICE_ANOTHER:
        bytes_printf(
            out,
            "%s converts it for all, and this node then fetches the result. If that takes long, read "
            "the log there",
            furthest != NULL ? explain_name(service, furthest) : "Another node");
        return;
    case CHOICE_UNCONFIRMED:
        bytes_printf(out, "It will convert it for all, and waits for the agreement of %s",
                     choice->unconfirmed != 0 ? list_names(service, choice->unconfirmed, ", ", names)
                                              : "the other members");
        return;
    case CHOICE_CONVERT:
        bytes_append_text(out, "It is converting it now");
        return;
    }
}

void explain_choice(const struct service *service, const struct choice *choice, bool has_asked,
                    char out[CONVERSION_TEXT_BYTES])
{
    SCOPED_BYTES(text, 0);
    bytes_append_text(&text, CONVERSION_NEEDED ". ");
    if (service->now.is_apart || service->now.removed)
        bytes_printf(&text, "But %s", absence(service));
    else
        explain_verdict(service, choice, has_asked, &text);
    (void)text_print(out, CONVERSION_TEXT_BYTES, "%.*s", (int)text.length, (const char *)text.data);
}
