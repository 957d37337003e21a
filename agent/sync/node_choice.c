#include "agent/sync/node_choice.h"

bool node_choice_is_visit(const struct node_choice *self)
{
    return self->next != self->home;
}

static bool is_fresher_than_home(const struct node_choice *self, const struct node_answer *answer)
{
    if (answer->generation != self->home_generation)
        return answer->generation > self->home_generation;
    return answer->index > self->home_index;
}

static bool end_visit(struct node_choice *self, const struct node_answer *answer)
{
    const bool moves =
        !self->must_stay && !answer->is_held && (!answer->is_stale || is_fresher_than_home(self, answer));
    self->home = self->next = moves ? self->next : self->home;
    return moves;
}

bool node_choice_note_answer(struct node_choice *self, const struct node_answer *answer)
{
    if (node_choice_is_visit(self))
        return end_visit(self, answer);
    self->home_generation = answer->generation;
    self->home_index = answer->index;
    self->must_stay = answer->must_stay;
    if (!answer->is_stale && answer->is_held) /* another node may know more */
        self->home = self->next = (self->home + 1) % self->count;
    else if (answer->is_stale && !answer->has_flags && self->count > 1)
        self->next = (self->home + 1 + self->visits++ % (self->count - 1)) % self->count;
    return true;
}

void node_choice_note_failure(struct node_choice *self)
{
    if (!node_choice_is_visit(self))
        self->home = (self->home + 1) % self->count;
    self->next = self->home;
}
