#include "agent/serve/crew.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/link.h"

#define IDLE_MS 2000u

struct crew {
    pthread_mutex_t lock; /* guards all of the crew and its members */
    pthread_cond_t left;
    struct link idle; /* the last one has been idle for the shortest time, and gets the next job */
    uint32_t threads;
    pthread_t exited; /* the last thread to exit, which the next one joins */
    bool has_exited, is_ending;
};

struct member {
    struct link link; /* first */
    struct crew *crew;
    pthread_cond_t called;
    void (*job)(void *context); /* NULL: it is idle */
    void *context;
};

struct crew *crew_new(void)
{
    struct crew *self = memory_zero(1, sizeof *self);
    pthread_mutex_init(&self->lock, NULL);
    pthread_cond_init(&self->left, NULL);
    link_init(&self->idle);
    return self;
}

static void await_job(struct member *member)
{
    struct crew *self = member->crew;
    const uint64_t until_ms = clock_monotonic_ms() + IDLE_MS;
    member->job = NULL;
    link_append(&self->idle, &member->link);
    while (!member->job && !self->is_ending && clock_wait(&member->called, &self->lock, until_ms))
        continue;
    link_remove(&member->link);
}

static void join_exited(struct crew *self)
{
    if (self->has_exited)
        pthread_join(self->exited, NULL);
}

static void free_member(struct member *member)
{
    pthread_cond_destroy(&member->called);
    free(member);
}

static void *run_jobs(void *context)
{
    struct member *member = context;
    struct crew *self = member->crew;
    for (;;) {
        member->job(member->context);
        pthread_mutex_lock(&self->lock);
        await_job(member);
        if (!member->job)
            break;
        pthread_mutex_unlock(&self->lock);
    }
    free_member(member);
    join_exited(self);
    self->exited = pthread_self();
    self->has_exited = true;
    self->threads--;
    pthread_cond_signal(&self->left);
    pthread_mutex_unlock(&self->lock);
    return NULL;
}

static bool start_member(struct crew *self, void (*job)(void *context), void *context)
{
    pthread_t thread;
    struct member *member = memory_zero(1, sizeof *member);
    *member = (struct member){.crew = self, .job = job, .context = context};
    pthread_cond_init(&member->called, NULL);
    if (pthread_create(&thread, NULL, run_jobs, member) != 0) {
        free_member(member);
        return false;
    }
    self->threads++;
    return true;
}

void crew_run(struct crew *self, void (*job)(void *context), void *context)
{
    bool is_taken = true;
    pthread_mutex_lock(&self->lock);
    if (link_is_empty(&self->idle)) {
        is_taken = start_member(self, job, context);
    } else {
        struct member *member = (struct member *)self->idle.previous;
        link_remove(&member->link);
        member->job = job;
        member->context = context;
        pthread_cond_signal(&member->called);
    }
    pthread_mutex_unlock(&self->lock);
    if (!is_taken)
        job(context);
}

void crew_free(struct crew *self)
{
    if (!self)
        return;
    pthread_mutex_lock(&self->lock);
    self->is_ending = true;
    for (struct link *link = self->idle.next; link != &self->idle; link = link->next)
        pthread_cond_signal(&((struct member *)link)->called);
    while (self->threads > 0)
        pthread_cond_wait(&self->left, &self->lock);
    join_exited(self);
    pthread_mutex_unlock(&self->lock);
    pthread_cond_destroy(&self->left);
    pthread_mutex_destroy(&self->lock);
    free(self);
}
