/* `autonomy artifact build`, `sign` and `keygen`: what hosts fetch, made and signed without a server. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/archive/tarball.h"
#include "base/archive/tarball_artifact.h"
#include "base/crypto/signature.h"
#include "base/disk/file.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/rollout/archive_check.h"
#include "tools/autonomy/rollout/artifact_files.h"
#include "tools/autonomy/rollout/upload.h"

#define SHA256_TEXT_BYTES (2 * DIGEST_BYTES + 1)

static enum cli_exit refuse(struct cli *cli, const struct error *error)
{
    (void)cli_fail(cli, CLI_FAILED, "%s", error->message);
    hint_say(cli, "for usage: autonomy %s --help", cli->command->path); /* no cluster was asked */
    return CLI_FAILED;
}

/** For an error that doesn't name the file that was given. */
static enum cli_exit refuse_file(struct cli *cli, struct error *error)
{
    (void)error_prefix(error, "%s", cli->positional[0]);
    return refuse(cli, error);
}

/** Signs, and keeps the signature beside the archive, where `edgectl activate` finds it. */
static enum error_code sign(struct cli *cli, const char *key_path, const char *archive,
                            const struct signed_artifact *artifact, char signature[SIGNATURE_TEXT_BYTES],
                            struct error *error)
{
    const char *path = arena_printf(&cli->arena, "%s.sig", archive);
    struct bytes key;
    if (file_check_replaceable(path, error) != ERROR_OK)
        return error->code;
    bytes_init(&key, 0);
    enum error_code code = file_read(key_path, &key, error);
    if (code == ERROR_OK && signature_make(bytes_span(&key), artifact, signature, error) != ERROR_OK)
        code = error_prefix(error, "%s", key_path);
    bytes_forget(&key);
    return code != ERROR_OK ? code : file_make(path, span_text(signature), 0644, true, error);
}

/** Prints what a plan needs. @param key  NULL: it stays unsigned */
static enum cli_exit sign_and_print(struct cli *cli, const struct artifact *artifact, const char *archive,
                                    const char *key)
{
    struct error error = {0};
    char sha256[SHA256_TEXT_BYTES], signature[SIGNATURE_TEXT_BYTES] = "";
    const struct signed_artifact subject = {artifact->name, artifact->version, sha256};
    if (file_digest(archive, sha256, NULL, &error) != ERROR_OK ||
        (key && sign(cli, key, archive, &subject, signature, &error) != ERROR_OK))
        return refuse(cli, &error);
    return answer_print(cli, CLI_DONE,
                        json_pack("{s:s, s:s, s:s, s:s, s:s?}", "name", artifact->name, "version",
                                  artifact->version, "archive", archive, "sha256", sha256, "signature",
                                  key ? signature : NULL));
}

/* --- single programs --- */

/** A single program needs a name and a version; anything else says them in its artifact.yaml. A folder's version can be replaced. */
static enum cli_exit check_program_flags(struct cli *cli, bool is_program, bool is_folder)
{
    const char *path = cli->positional[0], *name = cli_value(cli, "name"),
               *version = cli_value(cli, "version"), *probe = cli_value(cli, "probe");
    if (!is_program && (name || (version && !is_folder) || probe || cli->positional_count > 1))
        return cli_fail(cli, CLI_USAGE,
                        "%s isn't a single program, so it takes no %s; its " ARTIFACT_FILE " says that", path,
                        name                        ? "--name"
                        : probe                     ? "--probe"
                        : cli->positional_count > 1 ? "arguments"
                                                    : "--version");
    if (version && !artifact_version_valid(version))
        return cli_fail(cli, CLI_USAGE,
                        "--version takes up to %u ASCII characters without spaces, not \"%s\"",
                        ARTIFACT_VERSION_BYTES_MAX, version);
    if (!is_program)
        return CLI_DONE;
    if (!name || !version)
        return cli_fail(cli, CLI_USAGE,
                        "%s is a single program, so it needs --name NAME and --version VERSION", path);
    if (!name_valid(name))
        return cli_fail(cli, CLI_USAGE,
                        "--name takes up to 128 letters, digits, dots, dashes and underscores, and begins "
                        "with a letter or digit; not \"%s\"",
                        name);
    if (probe && strncmp(probe, "http://", 7) != 0)
        return cli_fail(cli, CLI_USAGE, "--probe takes a URL that begins with http://");
    return CLI_DONE;
}

/** Without `--` before them, files that a shell pattern names would become arguments of the first one. */
static bool are_arguments_set_apart(const struct cli *cli)
{
    uint32_t at = 0;
    while (at < cli->argument_count && strcmp(cli->arguments[at], "--") != 0)
        at++;
    return cli->positional_count == 1 || cli->argument_count - at >= cli->positional_count;
}

/* --- build --- */

static const char *archive_path(struct cli *cli, const struct artifact *artifact)
{
    const char *path = cli_value(cli, "archive");
    return path ? path : arena_printf(&cli->arena, "%s-%s.tar.gz", artifact->name, artifact->version);
}

static enum cli_exit build_program(struct cli *cli)
{
    const struct tarball_program program = {cli_value(cli, "name"), cli_value(cli, "version"),
                                            cli_value(cli, "probe"), cli->positional + 1,
                                            cli->positional_count - 1};
    struct artifact artifact;
    struct error error = {0};
    struct bytes text;
    if (cli_value(cli, "exclude") || cli_value(cli, "include"))
        return cli_fail(cli, CLI_USAGE, "%s is a single program; --exclude and --include are for a folder",
                        cli->positional[0]);
    if (!are_arguments_set_apart(cli))
        return cli_fail(cli, CLI_USAGE,
                        "one program is packed, and its arguments go after --; what is \"%s\"?",
                        cli->positional[1]);
    bytes_init(&text, 0);
    tarball_program_manifest(&program, &text);
    const struct span manifest = span_text(arena_text(&cli->arena, (const char *)text.data, text.length));
    bytes_done(&text);
    if (manifest.bytes > ARTIFACT_FILE_BYTES_MAX)
        return cli_fail(cli, CLI_USAGE, "the arguments of %s don't fit into an " ARTIFACT_FILE,
                        cli->positional[0]);
    if (artifact_parse(manifest, &cli->arena, &artifact, &error) != ERROR_OK ||
        artifact_check_new(&artifact, &error) != ERROR_OK)
        return refuse_file(cli, &error);
    const char *path = archive_path(cli, &artifact);
    if (tarball_pack_program(cli->positional[0], artifact.name, manifest, path, &error) != ERROR_OK)
        return refuse(cli, &error);
    return sign_and_print(cli, &artifact, path, cli_value(cli, "sign"));
}

static bool is_within(const char *path, const char *folder)
{
    char *whole = realpath(path, NULL), *root = realpath(folder, NULL);
    const bool within =
        whole && root && strncmp(whole, root, strlen(root)) == 0 && whole[strlen(root)] == '/';
    free(whole);
    free(root);
    return within;
}

static enum cli_exit build_folder(struct cli *cli)
{
    struct artifact artifact;
    struct error error = {0};
    struct span manifest = {0};
    const char *key = cli_value(cli, "sign");
    if (key && is_within(key, cli->positional[0]))
        return cli_fail(cli, CLI_FAILED,
                        "%s is in %s, so every host would get the secret key; move it elsewhere", key,
                        cli->positional[0]);
    if (artifact_read_source(cli->positional[0], cli_value(cli, "version"), &cli->arena, &artifact, &manifest,
                             &error) != ERROR_OK ||
        artifact_check_new(&artifact, &error) != ERROR_OK)
        return refuse_file(cli, &error);
    const char *path = archive_path(cli, &artifact);
    if (artifact_files_pack(cli, cli->positional[0], artifact.name, manifest, path, &error) != ERROR_OK)
        return error.code == ERROR_DENIED ? refuse_file(cli, &error) : refuse(cli, &error);
    return sign_and_print(cli, &artifact, path, key);
}

static bool is_folder(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static enum cli_exit run_artifact_build(struct cli *cli)
{
    const bool folder = is_folder(cli->positional[0]);
    enum tarball_kind kind = TARBALL_TAR;
    struct error error = {0};
    if (!folder && tarball_kind(cli->positional[0], &kind, &error) == ERROR_OK && kind != TARBALL_PROGRAM)
        (void)error_set(&error, ERROR_INVALID,
                        "it is neither a folder nor a program (ELF or #!); an archive needs no packing: see "
                        "`autonomy artifact sign`");
    if (error.code != ERROR_OK)
        return refuse_file(cli, &error);
    const enum cli_exit exit = check_program_flags(cli, !folder, folder);
    return exit != CLI_DONE ? exit : folder ? build_folder(cli) : build_program(cli);
}

static const struct flag with_artifact_build[] = {
    {.name = "archive",
     .type = FLAG_PATH,
     .value = "FILE",
     .help = "the file to write; when absent, NAME-VERSION.tar.gz in this folder"},
    {.name = "sign",
     .type = FLAG_PATH,
     .value = "KEYFILE",
     .help =
         "sign it with this key, from `autonomy artifact keygen`; the signature is also written to FILE.sig"},
    {.name = "exclude",
     .type = FLAG_PATH,
     .repeat = true,
     .value = "PATTERN",
     .help = "leave out a name at any depth, such as '*.log', or a path in the folder, such as ./tests"},
    {.name = "include",
     .type = FLAG_PATH,
     .repeat = true,
     .value = "PATTERN",
     .help = "pack this although it would be left out or refused"},
    {0}};

static const struct flag with_artifact_program[] = {
    {.name = "name",
     .type = FLAG_WORD,
     .value = "NAME",
     .help = "the artifact's name; for a single program only"},
    {.name = "version",
     .type = FLAG_WORD,
     .value = "VERSION",
     .help = "its version; when a folder is packed, it replaces the one in artifact.yaml"},
    {0}};

static const struct flag with_artifact_probe[] = {
    {.name = "probe",
     .type = FLAG_WORD,
     .value = "URL",
     .help = "where a single program answers 2xx while it is healthy"},
    {0}};

static const struct command artifact_build_row = {
    .path = "artifact build",
    .summary = "Pack a folder or a program for hosts to run",
    .run = run_artifact_build,
    .says =
        "{name} {version} is packed in {archive}, with the SHA-256 {sha256}[ and the signature {signature}]",
    .sets = {with_artifact_build, with_artifact_program, with_artifact_probe, with_output_text},
    .positional = "PATH [ARGUMENT]...",
    .positional_min = 1,
    .positional_max = CLI_POSITIONALS_MAX,
    .detail =
        "PATH is a folder that has an artifact.yaml with name and version; .git and earlier archives are "
        "left out, and .env is refused. Or it is a single program (an ELF "
        "file, or a script with #!), which becomes the worker: give --name and --version, and its arguments "
        "after --. The same files always give the same archive, no matter who packs them. Works offline.",
    .example = "autonomy artifact build ./checkout --archive checkout-2.4.1.tar.gz --sign release.key",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it writes a file on this machine"},
};

/* --- sign --- */

static enum cli_exit run_artifact_sign(struct cli *cli)
{
    const char *file = cli->positional[0];
    enum tarball_kind kind;
    struct artifact artifact = {0};
    struct error error = {0};
    if (is_folder(file))
        return cli_fail(cli, CLI_USAGE,
                        "%s is a folder; `autonomy artifact build FOLDER --sign KEYFILE` packs and signs one",
                        file);
    if (tarball_kind(file, &kind, &error) != ERROR_OK)
        return refuse_file(cli, &error);
    const enum cli_exit exit = check_program_flags(cli, kind == TARBALL_PROGRAM, false);
    if (exit != CLI_DONE)
        return exit;
    const struct archive_check check = {
        .path = file, .name = cli_value(cli, "name"), .version = cli_value(cli, "version")};
    const enum error_code code = archive_check(cli, &check, &artifact, &error);
    if (code == ERROR_CLOSED)
        return cli_fail(cli, CLI_INTERRUPTED, "interrupted; %s wasn't signed", file);
    return code == ERROR_OK ? sign_and_print(cli, &artifact, file, cli_value(cli, "key"))
                            : refuse_file(cli, &error);
}

static const struct flag with_artifact_key[] = {{.name = "key",
                                                 .type = FLAG_PATH,
                                                 .required = true,
                                                 .value = "KEYFILE",
                                                 .help = "the secret key, of `autonomy artifact keygen`"},
                                                {0}};

static const struct command artifact_sign_row = {
    .path = "artifact sign",
    .summary = "Check and sign an archive or a program as it is",
    .run = run_artifact_sign,
    .says = "{archive} holds {name} {version}, with the SHA-256 {sha256}[ and the signature {signature}]",
    .sets = {with_artifact_key, with_artifact_program, with_output_text},
    .positional = "FILE",
    .positional_min = 1,
    .positional_max = 1,
    .detail = "FILE is a tar or zip archive with an artifact.yaml, or a single program with --name and "
              "--version. It is unpacked into a temporary folder as a host would unpack it, and refused if "
              "no host would accept it. The signature is also written to FILE.sig. Works offline.",
    .example = "autonomy artifact sign checkout-2.4.1.zip --key release.key",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it reads a secret key on this machine"},
};

/* --- keygen --- */

static enum cli_exit run_artifact_keygen(struct cli *cli)
{
    const char *path = cli->positional[0];
    char public_key[SIGNATURE_KEY_TEXT_BYTES];
    struct error error = {0};
    struct bytes secret;
    bytes_init(&secret, 0);
    signature_keygen(&secret, public_key);
    const enum error_code code = file_make(path, bytes_span(&secret), 0600, false, &error);
    bytes_forget(&secret);
    if (code != ERROR_OK)
        return refuse(cli, &error);
    return answer_print(cli, CLI_DONE,
                        json_pack("{s:s, s:s}", "secret_key_file", path, "public_key", public_key));
}

static const struct command artifact_keygen_row = {
    .path = "artifact keygen",
    .summary = "Make a key that signs artifacts",
    .run = run_artifact_keygen,
    .says = "The secret key is in {secret_key_file}. Hosts need its public key: {public_key}",
    .sets = {with_output_text},
    .positional = "FILE",
    .positional_min = 1,
    .positional_max = 1,
    .detail = "Writes the secret key to FILE; keep it where you build releases. Hosts get the public key as "
              "one of `trusted_keys` in edged.yaml, and then run nothing unsigned. Make a separate key for "
              "`agent_keys` and `fleet upgrade`.",
    .example = "autonomy artifact keygen release.key",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it writes a secret key on this machine"},
};

const struct command *const artifact_rows[] = {&artifact_build_row, &artifact_sign_row, &artifact_keygen_row,
                                               &artifact_upload_row, NULL};
