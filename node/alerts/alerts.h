/* The room of alerts: tells others outside what happens here, and hears Alertmanager.
 *
 * The leader hands over what the audit trail has for each target (delivery.h). Only the loss of the quorum can't
 * be on record while it lasts: every node that sees it tells the targets in its own state, all under one id.
 *
 * Threads: the loop thread. Requests leave from a thread of their own (node/client/outside.h). */
#pragma once

#include <stdint.h>

struct alerts;
struct operation;
struct readings;
struct service;

struct alerts *alerts_open(struct service *service, struct readings *readings);
/** Call it in each background pass. */
void alerts_turn(struct alerts *self);
/** Targets that don't take what this node sends them, while it leads. @param self  may be NULL */
uint32_t alerts_failing(const struct alerts *self);
void alerts_close(struct alerts *self);

/** POST /v1/alerts/targets/{name}/test {name}: sends an event at once, and answers what the target said. */
void alert_test_run(struct operation *operation);
/** POST /v1/hooks/alertmanager: halts what the rules name; its body is an alert_news. */
void alert_hook_run(struct operation *operation);
