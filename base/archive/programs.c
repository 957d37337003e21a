#include "base/archive/programs.h"

#include <elf.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/archive/tarball_rules.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

#define HEAD_BYTES OUTLINE_HEAD_BYTES

enum fault {
    FAULT_NONE,
    FAULT_MISSING,
    FAULT_FOLDER,
    FAULT_MODE,
    FAULT_CRLF,
    FAULT_CRLF_OPTION,
    FAULT_BOM,
    FAULT_VENV,
    FAULT_MACOS
};

#define CRLF_TEXT "has Windows line endings (CRLF); convert it with dos2unix"
static const char *const fault_texts[] = {
    [FAULT_MISSING] = "isn't in the archive; add it, or correct the path",
    [FAULT_FOLDER] = "is a folder; name the program in it",
    [FAULT_MODE] = "isn't executable; run chmod +x on it",
    [FAULT_CRLF] = CRLF_TEXT,
    [FAULT_CRLF_OPTION] = CRLF_TEXT,
    [FAULT_BOM] = "has a byte order mark, so its #! line is ignored; save it as UTF-8 without one",
    [FAULT_VENV] =
        "names the path where its venv was built, which hosts may lack; run the venv's bin/python with -m",
    [FAULT_MACOS] = "is built for macOS; build it for Linux",
};

/* Relative links stay within the folder (tarball_rules.h). */
bool programs_path_leaves(const char *folder, const char *name)
{
    char path[PATH_TEXT_BYTES], target[TARBALL_PATH_BYTES], spliced[PATH_TEXT_BYTES];
    if (strlen(folder) + 1 + strlen(name) >= sizeof path)
        return true;
    path_join(path, folder, name);
    size_t start = strlen(path) - strlen(name);
    for (uint32_t links = 0; path[start] != '\0' && links <= TARBALL_LINKS_MAX;) {
        const size_t end = start + strcspn(path + start, "/");
        const char separator = path[end];
        path[end] = '\0';
        const ssize_t length = readlink(path, target, sizeof target);
        path[end] = separator;
        if (length <= 0) {
            start = end + strspn(path + end, "/");
            continue;
        }
        if (target[0] == '/' || strlen(path) + (size_t)length >= sizeof path)
            return true;
        (void)text_print(spliced, sizeof spliced, "%.*s%.*s%s", (int)start, path, (int)length, target,
                         path + end);
        memcpy(path, spliced, strlen(spliced) + 1);
        links++;
    }
    return false;
}

/* A carriage return in the interpreter's name always fails. Some interpreters accept one in an option, as `perl -w` does. */
static enum fault find_script_fault(const char *head)
{
    if (strncmp(head, "\xef\xbb\xbf#!", 5) == 0 || strncmp(head, "\xff\xfe#", 3) == 0)
        return FAULT_BOM;
    if (strncmp(head, "#!", 2) != 0 || head[strcspn(head, "\r\n")] != '\r')
        return FAULT_NONE;
    const char *name = head + 2 + strspn(head + 2, " \t"), *end = name + strcspn(name, " \t\r");
    const bool is_env = end - name >= 4 && memcmp(end - 4, "/env", 4) == 0;
    return *end == '\r' || (is_env && end[strspn(end, " \t")] != '-') ? FAULT_CRLF : FAULT_CRLF_OPTION;
}

static void find_venv_settings(const char *script, char out[PATH_TEXT_BYTES])
{
    const char *slash = strrchr(script, '/');
    (void)text_print(out, PATH_TEXT_BYTES, "%.*s../pyvenv.cfg", slash ? (int)(slash + 1 - script) : 0,
                     script);
}

/* pip writes the interpreter's absolute path into each script that it installs. */
static bool is_venv_script(const char *path, const char *head)
{
    char settings[PATH_TEXT_BYTES], interpreter[HEAD_BYTES];
    if (strncmp(head, "#!/", 3) != 0)
        return false;
    (void)text_print(interpreter, sizeof interpreter, "%.*s", (int)strcspn(head + 2, " \n"), head + 2);
    find_venv_settings(path, settings);
    return strstr(interpreter, "/bin/python") && !tarball_link_to_python(interpreter) &&
           access(settings, F_OK) == 0;
}

static void read_head(const char *path, char head[HEAD_BYTES + 1])
{
    const int file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    memset(head, 0, HEAD_BYTES + 1);
    if (file >= 0) {
        (void)!file_read_at(file, head, HEAD_BYTES, 0);
        close(file);
    }
}

/* A Java class begins like a universal binary, but has its version where that has a small count. */
static bool is_for_macos(const char *head)
{
    return memcmp(head, "\xcf\xfa\xed\xfe", 4) == 0 ||
           (memcmp(head, "\xca\xfe\xba\xbe\0\0\0", 7) == 0 && (unsigned char)head[7] < 16);
}

const char *programs_find_platform(const char *path)
{
    char head[HEAD_BYTES + 1];
    Elf32_Ehdr elf;
    read_head(path, head);
    memcpy(&elf, head, sizeof elf);
    if (memcmp(head, ELFMAG, SELFMAG) == 0)
        return elf.e_machine == EM_X86_64    ? "Linux on amd64"
               : elf.e_machine == EM_AARCH64 ? "Linux on arm64"
                                             : "another processor";
    if (memcmp(head, "MZqFpD", 6) == 0) /* Cosmopolitan's programs are shell scripts too */
        return NULL;
    return is_for_macos(head) ? "macOS" : memcmp(head, "MZ", 2) == 0 && strlen(head) < 64 ? "Windows" : NULL;
}

static enum fault find_fault(const char *folder, const char *program)
{
    char name[TARBALL_PATH_BYTES], path[PATH_TEXT_BYTES], head[HEAD_BYTES + 1];
    struct error outside = {0};
    struct stat status;
    if (strstr(program, "${") || tarball_path(program, name, &outside) != ERROR_OK ||
        programs_path_leaves(folder, name))
        return FAULT_NONE;
    path_join(path, folder, name);
    if (stat(path, &status) != 0)
        return FAULT_MISSING;
    if (S_ISDIR(status.st_mode))
        return FAULT_FOLDER;
    read_head(path, head);
    if (is_for_macos(head))
        return FAULT_MACOS;
    const enum fault fault = is_venv_script(path, head) ? FAULT_VENV : find_script_fault(head);
    return fault != FAULT_CRLF && (status.st_mode & 0111) == 0 ? FAULT_MODE : fault;
}

/** Makes the files that find_fault() reads. */
static enum error_code reach_program(struct outline *outline, const char *program, struct error *error)
{
    char name[TARBALL_PATH_BYTES], settings[PATH_TEXT_BYTES];
    if (tarball_path(program, name, &(struct error){0}) != ERROR_OK)
        return ERROR_OK;
    find_venv_settings(name, settings);
    return outline_reach(outline, name, error) == ERROR_OK ? outline_reach(outline, settings, error)
                                                           : error->code;
}

enum need { NEEDED_TO_SWITCH, NEEDED_TO_RUN, NOT_NEEDED };

/* An earlier program may create a file. A repair lasts only for the switch, because the agent then puts changed files back. */
static bool is_fatal(enum fault fault, enum need need, bool runs_first)
{
    if (need == NOT_NEEDED || fault == FAULT_CRLF_OPTION || fault == FAULT_BOM || fault == FAULT_VENV)
        return false;
    return runs_first || (need == NEEDED_TO_RUN && fault != FAULT_MISSING);
}

enum error_code programs_check(const char *folder, struct outline *outline, const struct artifact *artifact,
                               programs_warn_fn *warn, void *context, struct error *error)
{
    const struct artifact_worker *worker = &artifact->worker;
    const struct {
        const char *field, **words;
        size_t count;
        enum need need;
    } commands[] = {
        /* in the order in which they run */
        {"check", artifact->check, artifact->check_count, NEEDED_TO_SWITCH},
        {"before", artifact->before, artifact->before_count, NEEDED_TO_SWITCH},
        {"apply", artifact->apply, artifact->apply_count, NEEDED_TO_SWITCH},
        {"worker.command", worker->command, artifact->is_external ? 0 : worker->command_count, NEEDED_TO_RUN},
        {artifact->is_external ? "probe.command" : "worker.probe.command", worker->probe.command,
         worker->probe.command_count, NEEDED_TO_RUN},
        {"hold", artifact->hold, artifact->hold_count, NOT_NEEDED},
        {"drain", artifact->drain, artifact->drain_count, NEEDED_TO_RUN},
        {"undrain", artifact->undrain, artifact->undrain_count, NEEDED_TO_RUN},
        {"compare", artifact->compare, artifact->compare_count, NOT_NEEDED},
        {"worker.after_stop", worker->after_stop, worker->after_stop_count, NOT_NEEDED},
    };
    for (size_t i = 0, seen = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (commands[i].count == 0)
            continue;
        const char *program = commands[i].words[0];
        if (reach_program(outline, program, error) != ERROR_OK)
            return error->code;
        const bool runs_first = seen++ == 0, may_be_on_path = strchr(program, '/') == NULL;
        const enum fault fault = find_fault(folder, program);
        char text[ERROR_MESSAGE_BYTES];
        if (fault == FAULT_NONE || (may_be_on_path && (fault == FAULT_MISSING || fault == FAULT_FOLDER)))
            continue;
        (void)text_print(text, sizeof text, "%s: %.200s %s", commands[i].field, program, fault_texts[fault]);
        utf8_mend(text);
        if (!may_be_on_path && is_fatal(fault, commands[i].need, runs_first))
            return error_set(error, ERROR_INVALID, "%s", text);
        warn(context, text);
    }
    return ERROR_OK;
}
