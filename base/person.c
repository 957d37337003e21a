#include "base/person.h"

#include <string.h>

#include "base/bytes.h"

/* tolower() depends on the locale. */
static char lower_ascii(char byte)
{
    return (char)(byte >= 'A' && byte <= 'Z' ? byte - 'A' + 'a' : byte);
}

bool principal_is_person(const char *name)
{
    return strchr(name, ':') == NULL;
}

struct person_difference person_compare(const char *a, const char *b)
{
    for (struct person_difference at = {0};; at.a++, at.b++) {
        for (size_t step; (step = text_unseen(a + at.a)) > 0;)
            at.a += step;
        for (size_t step; (step = text_unseen(b + at.b)) > 0;)
            at.b += step;
        if (a[at.a] == '\0' || lower_ascii(a[at.a]) != lower_ascii(b[at.b]))
            return at;
    }
}

bool person_is_same(const char *a, const char *b)
{
    const struct person_difference at = person_compare(a, b);
    return a[at.a] == '\0' && b[at.b] == '\0';
}

bool principal_is_same(const char *a, const char *b)
{
    return principal_is_person(a) ? person_is_same(a, b) : strcmp(a, b) == 0;
}

char *person_lower_case(struct arena *arena, const char *name)
{
    char *lower = arena_text(arena, name, strlen(name));
    for (char *at = lower; *at != '\0'; at++)
        *at = lower_ascii(*at);
    return lower;
}

const char *principal_fold(struct arena *arena, const char *name)
{
    if (!principal_is_person(name))
        return name;
    char *folded = person_lower_case(arena, name);
    if (strchr(folded, '@') == NULL)
        return folded; /* "ann lee" keeps its space */
    for (char *at = folded; *at != '\0';) {
        const size_t unseen = text_unseen(at);
        if (unseen > 0)
            memmove(at, at + unseen, strlen(at + unseen) + 1);
        else
            at++;
    }
    return folded;
}
