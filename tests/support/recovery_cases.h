/* Cases of test_attention.c about a cluster that went back in time. */
#pragma once

#include "fsm/fleet/adoption.h"
#include "support/attention_fixture.h"

static void restored_cluster_names_whom_it_doesnt_reach(void **state)
{
    struct fixture *self = *state;
    struct error error = {0};
    const char *strangers[] = {"late"};
    host_says(self, "a", "\"artifacts\": []");
    assert_row("cluster/restored", "no row");
    assert_int_equal(adoption_prepare_restore(self->fsm, &error), ERROR_OK);
    assert_non_null(strstr(row_says(self, "cluster/restored"), "harm: The cluster was restored"));
    assert_done(run(self, "fleet.adopt", "{\"cluster_id\": \"abc\", \"reason\": \"r\"}"));
    assert_row("cluster/restored", "no row");
    cluster.strangers = strangers;
    cluster.stranger_count = 1;
    assert_non_null(strstr(row_says(self, "hosts/refused"), "autonomy fleet add late"));
}

static void host_that_is_ahead_has_a_row_until_the_plans_agree(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet = {.fixture = self};
    fleet_add(&fleet, "h0", "1");
    fleet_settle(&fleet);
    publish(self, "p", "2", "1", OPEN);
    fleet_prove(&fleet);
    host_says(self, "h0",
              "\"followed\": \"lost-2\", \"artifacts\": [{\"name\": \"web\", \"version\": \"3\"}]");
    assert_non_null(strstr(row_says(self, "hosts/ahead"),
                           "harm: 1 of 1 host has seen changes that the cluster has lost: h0"));
    assert_string_equal(plan_at(self, "nodes.0.state"), "superseded");
    host_says(self, "h0", "\"artifacts\": [{\"name\": \"web\", \"version\": \"3\"}]");
    assert_row("hosts/ahead", "no row");
    assert_non_null(strstr(row_says(self, "hosts/adopted"), "h0 has web 3, and the releases have 2."));
    publish(self, "q", "3", "2", OPEN);
    assert_row("hosts/adopted", "no row");
}
