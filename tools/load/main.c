/* autonomy_bench: a closed loop of HTTP requests. tools/bench builds and runs it; its --help is the manual.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "tools/load/fleet.h"
#include "tools/load/load.h"
#include "tools/load/options.h"
#include "tools/load/report.h"

/* Fuzzed by: text */

#define REPORT_BYTES_MAX 65536u
#define ENVIRONMENT      3

static struct load_setting setting = {.connections = 64,
                                      .duration_ms = 5000,
                                      .warmup_ms = 500,
                                      .workload = {.value_bytes = 200, .keys = 64, .hosts = 10000}};
static bool json;

static void help(void)
{
    printf("autonomy_bench: keeps connections busy with HTTP requests and reports what came of it.\n\n"
           "  autonomy_bench --url http[s]://HOST:PORT[,...] [options]\n\n"
           "  --url U[,U...]      where connections go, dealt out in turn\n"
           "  --connections N     clients, each with one request at a time (1 to %u; default 64)\n"
           "  --sockets N         the clients share so many connections, by HTTP/2 if those are fewer\n"
           "  --duration T        measured time, such as 5s (default)\n"
           "  --warmup T          time before it that isn't counted (default 500ms)\n"
           "  --flags N           over which writes and reads are spread (1 to 4000; default 64)\n"
           "  --value-bytes N     size of a value that is written (1 to %u; default 200)\n"
           "  --hosts N           of the workload fleet (default 10000)\n"
           "  --plan-every T      of the same: a plan for all hosts that often, beside other changes\n"
           "  --workload W        one of those below (default flag-set)\n"
           "  --authorization F   a file with the value of that header\n"
           "  --pid P[,P...]      servers whose processor time is counted\n"
           "  --output text|json  (default text)\n\nWorkloads:\n",
           LOAD_CONNECTIONS_MAX, WORKLOAD_VALUE_BYTES_MAX);
    const struct workload *row;
    for (uint32_t i = 0; (row = workload_at(i)) != NULL; i++)
        printf("  %-20s %s\n", row->name, row->help);
    printf("\nLatencies are of answers 2xx. Exit 0: some were; 1: none was; 2: wrong usage; 3: no server, or "
           "not a fit one.\n");
}

static enum error_code duration(const char *text, uint64_t *out, struct error *error)
{
    uint64_t value = 0;
    if (!parse_duration_ms(text, &value) || value > 3600u * 1000u)
        return error_set(error, ERROR_INVALID, "%s is not a time of up to an hour", text);
    *out = value;
    return ERROR_OK;
}

static enum error_code take_duration(char *value, struct error *error)
{
    return duration(value, &setting.duration_ms, error);
}

static enum error_code take_warmup(char *value, struct error *error)
{
    return duration(value, &setting.warmup_ms, error);
}

static enum error_code take_plan_every(char *value, struct error *error)
{
    return duration(value, &setting.workload.plan_every_ms, error);
}

static enum error_code take_urls(char *value, struct error *error)
{
    enum error_code code = ERROR_OK;
    for (char *one; code == ERROR_OK && (one = strsep(&value, ",")) != NULL;) {
        if (setting.targets_count == LOAD_TARGETS_MAX)
            return error_set(error, ERROR_TOO_BIG, "more than %u", LOAD_TARGETS_MAX);
        code = load_target(one, &setting.targets[setting.targets_count++], &setting.secure, error);
    }
    return code;
}

static enum error_code take_authorization(char *value, struct error *error)
{
    FILE *file = fopen(value, "re");
    const bool read =
        file && fgets(setting.workload.authorization, sizeof setting.workload.authorization, file);
    if (file)
        fclose(file);
    setting.workload.authorization[strcspn(setting.workload.authorization, "\r\n")] = '\0';
    return read ? ERROR_OK : error_set(error, ERROR_INVALID, "%s can't be read", value);
}

static enum error_code take_pids(char *value, struct error *error)
{
    enum error_code code = ERROR_OK;
    for (char *one; code == ERROR_OK && (one = strsep(&value, ",")) != NULL;) {
        uint64_t pid = 0, ignored = 0;
        if (setting.pids_count == LOAD_PIDS_MAX || !parse_u64(one, INT32_MAX, &pid) || pid == 0)
            return error_set(error, ERROR_INVALID, "%s is no process, or more than the %u there may be", one,
                             LOAD_PIDS_MAX);
        setting.pids[setting.pids_count++] = (pid_t)pid;
        code = load_cpu_ms((pid_t)pid, &ignored, error);
    }
    return code;
}

static enum error_code take_workload(char *value, struct error *error)
{
    struct workload before = setting.workload;
    if (!workload_find(value, &setting.workload))
        return error_set(error, ERROR_INVALID, "there is no %s", value);
    setting.workload.value_bytes = before.value_bytes;
    setting.workload.keys = before.keys;
    setting.workload.hosts = before.hosts;
    setting.workload.plan_every_ms = before.plan_every_ms;
    memcpy(setting.workload.authorization, before.authorization, sizeof before.authorization);
    return ERROR_OK;
}

static enum error_code take_output(char *value, struct error *error)
{
    json = strcmp(value, "json") == 0;
    if (!json && strcmp(value, "text") != 0)
        return error_set(error, ERROR_INVALID, "%s is neither text nor json", value);
    return ERROR_OK;
}

static const struct option_row options[] = {
    {"url", .take = take_urls},
    {"connections", .number = &setting.connections, .min = 1, .max = LOAD_CONNECTIONS_MAX},
    {"sockets", .number = &setting.sockets, .min = 1, .max = LOAD_CONNECTIONS_MAX},
    {"duration", .take = take_duration},
    {"warmup", .take = take_warmup},
    {"flags", .number = &setting.workload.keys, .min = 1, .max = 4000},
    {"value-bytes", .number = &setting.workload.value_bytes, .min = 1, .max = WORKLOAD_VALUE_BYTES_MAX},
    {"hosts", .number = &setting.workload.hosts, .min = 1, .max = FLEET_HOSTS_MAX},
    {"plan-every", .take = take_plan_every},
    {"workload", .take = take_workload},
    {"pid", .take = take_pids},
    {"authorization", .take = take_authorization},
    {"output", .take = take_output},
    {NULL},
};

int main(int argc, char **argv)
{
    struct error error = {0};
    char first[] = "flag-set";
    CHECK(take_workload(first, &error) == ERROR_OK, "the default workload");
    const int ends = options_take(argc, argv, options, help);
    if (ends != OPTIONS_GOOD)
        return ends;
    if (setting.targets_count == 0 || setting.duration_ms == 0)
        return options_wrong(setting.targets_count == 0 ? "no --url" : "--duration 0");
    if (setting.sockets != 0 && (setting.workload.greet != NULL || setting.workload.answer != NULL))
        return options_wrong("this workload needs a connection for each client; leave out --sockets");
    snprintf(setting.workload.run, sizeof setting.workload.run, "%08llx%08x",
             (unsigned long long)(clock_monotonic_us() & 0xffffffffu), (unsigned)getpid());
    static struct load_result result;
    if (load_prepare(&setting, &error) != ERROR_OK || load_run(&setting, &result, &error) != ERROR_OK) {
        fprintf(stderr, "autonomy_bench: %s\n", error.message);
        return ENVIRONMENT;
    }
    SCOPED_BYTES(text, REPORT_BYTES_MAX);
    (json ? report_json : report_text)(&setting, &result, &text);
    fwrite(text.data, 1, text.length, stdout);
    if (setting.workload.answer == fleet_answer)
        fleet_tell(&setting.workload, stderr);
    return result.latency.count > 0 ? 0 : 1;
}
