/* A file that a host is offered: tar, zip or a single program. It is refused with a sentence that names no path of the host, or
 * unpacked within its bounds: nothing beside its folder, no link that leads out, no file that others may write. An outline of it
 * gets the same verdict. */
#include <ftw.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/archive/programs.h"
#include "base/archive/tarball.h"
#include "base/archive/tarball_artifact.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "fuzz/fuzz.h"

static const struct tarball_bounds bounds = {
    .bytes = 1 << 20, .files = 64, .name = "app", .version = "1\"\\"};
static char folder[PATH_TEXT_BYTES];

static int check_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    char target[PATH_TEXT_BYTES] = "";
    struct error error = {0};
    (void)kind, (void)place;
    if (S_ISLNK(status->st_mode)) {
        CHECK(readlink(path, target, sizeof target - 1) > 0, "%s", path);
        CHECK(tarball_link_to_python(target) ||
                  tarball_link(path + strlen(folder) + 1, target, &error) == ERROR_OK,
              "%s", error.message);
        return 0;
    }
    CHECK(S_ISDIR(status->st_mode) || S_ISREG(status->st_mode), "%s is no file", path);
    CHECK((status->st_mode & 07022) == 0, "%s has the mode %o", path, (unsigned)status->st_mode);
    CHECK(S_ISDIR(status->st_mode) || (uint64_t)status->st_size <= bounds.bytes, "%s is too large", path);
    return 0;
}

static void check_neighbour(void *context, const char *name)
{
    (void)context;
    CHECK(strcmp(name, "offered") == 0 || strcmp(name, "version") == 0, "%s is beside its folder", name);
}

static void check_refusal(const struct error *error, enum error_code code)
{
    if (code == ERROR_OK)
        return;
    check_error(error, code);
    CHECK(!strstr(error->message, fuzz_folder()), "%s", error->message);
}

static void check_warning(void *verdict, const char *warning)
{
    bytes_printf(verdict, "%s\n", warning);
    CHECK(utf8_valid(warning, strlen(warning)) && !strstr(warning, fuzz_folder()), "%s", warning);
    fuzz_reached("program doubted");
}

static void check_manifest(const char *file, struct outline *outline, struct bytes *verdict)
{
    enum tarball_kind kind = TARBALL_TAR;
    struct artifact artifact;
    struct error error = {0};
    struct arena arena;
    CHECK(tarball_kind(file, &kind, &error) == ERROR_OK, "%s", error.message);
    arena_init(&arena, ARTIFACT_MEMORY);
    const enum error_code code = tarball_manifest(folder, &arena, &artifact, &error);
    check_refusal(&error, code);
    CHECK(kind != TARBALL_PROGRAM || (code == ERROR_OK && strcmp(artifact.version, bounds.version) == 0),
          "%s", error.message);
    if (code == ERROR_OK)
        fuzz_reached("%s unpacked", kind == TARBALL_TAR ? "tar" : kind == TARBALL_ZIP ? "zip" : "program");
    if (code == ERROR_OK)
        check_refusal(&error, programs_check(folder, outline, &artifact, check_warning, verdict, &error));
    bytes_append_text(verdict, error.message);
    arena_done(&arena);
}

/** @return false: the manifest is a link, for which no outline will do */
static bool unpack_and_judge(const char *file, struct outline *outline, struct bytes *verdict)
{
    char manifest[PATH_TEXT_BYTES];
    struct tarball_bounds own = bounds;
    struct error error = {0};
    struct stat status;
    own.outline = outline;
    CHECK(disk_remove(folder, &error) == ERROR_OK && mkdir(folder, 0755) == 0, "%s", error.message);
    const enum error_code code = tarball_unpack(file, folder, &own, &error);
    check_refusal(&error, code);
    if (code == ERROR_OK)
        check_manifest(file, outline, verdict);
    else
        bytes_append_text(verdict, error.message);
    CHECK(nftw(folder, check_entry, 8, FTW_PHYS) == 0, "%s can't be looked through", folder);
    CHECK(disk_list(fuzz_folder(), check_neighbour, NULL, &error) == ERROR_OK, "%s", error.message);
    path_join(manifest, folder, ARTIFACT_FILE);
    return lstat(manifest, &status) != 0 || (!S_ISLNK(status.st_mode) && status.st_nlink == 1);
}

static void compare_with_outline(const char *file)
{
    struct outline outline = {.folder = folder};
    struct bytes whole, outlined;
    bytes_init(&whole, 0);
    bytes_init(&outlined, 0);
    if (unpack_and_judge(file, NULL, &whole))
        CHECK(unpack_and_judge(file, &outline, &outlined) &&
                  span_equal(bytes_span(&whole), bytes_span(&outlined)),
              "an outline is judged otherwise");
    outline_done(&outline);
    bytes_done(&whole);
    bytes_done(&outlined);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    char file[PATH_TEXT_BYTES];
    struct error error = {0};
    struct bytes text;
    uint64_t bytes;
    if (length > 65536)
        return 0;
    fuzz_file("offered", data, length);
    path_join(file, fuzz_folder(), "offered");
    path_join(folder, fuzz_folder(), "version");
    compare_with_outline(file);
    check_refusal(&error, tarball_measure(file, &bounds, &bytes, &error));
    bytes_init(&text, ARTIFACT_FILE_BYTES_MAX);
    check_refusal(&error, tarball_read(file, ARTIFACT_FILE, &text, &error));
    bytes_done(&text);
    return 0;
}
