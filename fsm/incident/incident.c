#include "fsm/commands.h"

const struct command_entry incident_commands[1];
const size_t incident_command_count = 0;
