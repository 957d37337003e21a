/* The rows of `autonomy artifact` in the table of commands (commands.c). */
#pragma once

#include "tools/autonomy/cli/cli.h"

extern const struct flag with_artifact_key[];
extern const struct flag with_artifact_program[];
extern const struct flag with_artifact_probe[];

enum cli_exit run_artifact_sign(struct cli *cli);

/* clang-format off */
#define ARTIFACT_COMMANDS \
    {.path = "artifact build", \
     .summary = "Pack a folder or a program for hosts to run", \
     .run = run_artifact_build, \
     .sets = {with_artifact_build, with_artifact_program, with_artifact_probe, with_output_text}, \
     .positional = "PATH [ARGUMENT]...", \
     .positional_min = 1, \
     .positional_max = CLI_POSITIONALS_MAX, \
     .detail = "PATH is a folder that has an artifact.yaml with name and version. Or it is a single " \
               "program (an ELF file, or a script with #!), which becomes the worker: give --name and " \
               "--version, and its arguments after --. The same files always give the same archive, no " \
               "matter who packs them. Works offline.", \
     .example = "autonomy artifact build ./checkout --archive checkout-2.4.1.tar.gz --sign release.key"}, \
    {.path = "artifact sign", \
     .summary = "Check and sign an archive or a program as it is", \
     .run = run_artifact_sign, \
     .sets = {with_artifact_key, with_artifact_program, with_output_text}, \
     .positional = "FILE", \
     .positional_min = 1, \
     .positional_max = 1, \
     .detail = "FILE is a tar or zip archive with an artifact.yaml, or a single program with --name and " \
               "--version. It is unpacked into a temporary folder as a host would unpack it, and refused " \
               "if no host would accept it. The signature is also written to FILE.sig. Works offline.", \
     .example = "autonomy artifact sign checkout-2.4.1.zip --key release.key"}, \
    {.path = "artifact keygen", \
     .summary = "Make a key that signs artifacts", \
     .run = run_artifact_keygen, \
     .sets = {with_output_text}, \
     .positional = "FILE", \
     .positional_min = 1, \
     .positional_max = 1, \
     .detail = "Writes the secret key to FILE; keep it where you build releases. Hosts get the public " \
               "key as one of `trusted_keys` in edged.yaml, and then run nothing unsigned.", \
     .example = "autonomy artifact keygen release.key"}
/* clang-format on */
