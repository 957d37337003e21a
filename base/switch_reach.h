/* How far a kill switch has got in the whole fleet. Each node knows only of the hosts and programs that ask it, so this adds up their
 * answers. A node does that for GET /v1/kill-switches/{name}/reach?fleet=true, and the command line if it reaches nodes that this one can't.
 *
 * `rows` has each member's answer with its hosts' names, or {node, problem}. */
#pragma once

#define SWITCH_REACH_NAMED_MAX 10u

struct json_t;

/** @return a new reference: an object whose keys are the hosts that some node hears */
struct json_t *switch_reach_list_heard(const struct json_t *rows);
/** @param rows  lose their names of hosts, and become part of the result
 * @param unheard  the other hosts on record: for each name, whether it is on record as silent
 * @return a new reference, with the members of switch_fleet_shape in node/api/flags/switch_reach.c */
struct json_t *switch_reach_sum(struct json_t *rows, struct json_t *unheard);
