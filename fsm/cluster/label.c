#include "fsm/commands.h"

const struct command_entry label_commands[1];
const size_t label_command_count = 0;
