#include "agent/sync/pinned.h"

#include <string.h>

#include "base/disk/file.h"
#include "base/logger.h"

static void keep_authority(const struct pinned *pinned, struct span certificate)
{
    struct error error = {0};
    SCOPED_BYTES(text, 0);
    bytes_printf(&text, "%s\n", pinned->pin);
    bytes_append(&text, certificate.data, certificate.bytes);
    if (file_make(pinned->path, bytes_span(&text), 0644, true, &error) != ERROR_OK)
        log_error("sync", "the authority can't be kept", "why=\"%s\"", error.message);
}

void pinned_recall_authority(struct pinned *pinned)
{
    struct error error = {0};
    const size_t length = strlen(pinned->pin);
    SCOPED_BYTES(text, 0);
    if (file_read(pinned->path, &text, &error) != ERROR_OK || text.length <= length ||
        memcmp(text.data, pinned->pin, length) != 0 || text.data[length] != '\n' ||
        !authority_pin_read(bytes_span(&text), pinned->kept))
        pinned->kept[0] = '\0';
}

/** The other end must show the authority that has signed it. */
/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl says what it takes */
static int check_authority(void *context, char *remote, char *local, int remote_port, int local_port)
{
    const struct pinned *pinned = context;
    char pin[AUTHORITY_PIN_BYTES] = "";
    struct error error = {0};
    long connects = 0;
    (void)remote, (void)local, (void)remote_port, (void)local_port;
    SCOPED_BYTES(shown, 0);
    (void)curl_easy_getinfo(pinned->curl, CURLINFO_NUM_CONNECTS, &connects);
    const bool good = http_call_authority(pinned->curl, &shown, pin, &error) == ERROR_OK &&
                      (pinned->kept[0] || strcmp(pin, pinned->pin) == 0);
    /* An older connection may show an older one. */
    if (good && !pinned->only_reads && connects > 0 && strcmp(pin, pinned->kept) != 0)
        keep_authority(pinned, bytes_span(&shown));
    return good ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
}

void pinned_set_trust(struct pinned *pinned, struct http_call *call)
{
    pinned_recall_authority(pinned);
    call->trust = TRUST_KEY;
    call->ca_file = pinned->kept[0] ? pinned->path : NULL;
    call->check = check_authority;
    call->check_context = pinned;
}
