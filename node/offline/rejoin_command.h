/* autonomyd recover rejoin: a stopped node sets its state aside and keeps the authority, so that its next start joins
 * another cluster, or its own as a new member. node/split_brain/rejoin.h does the work. */
#pragma once

/** @param argv  begins with "rejoin"  @return an enum exit_code */
int rejoin_command_main(int argc, char **argv);
