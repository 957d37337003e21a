#include "agent/relay/endpoint.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/disk/file.h"

#define BLANKS           " \t\r"
#define SECRET_BYTES_MIN 8u /* a shorter word is no secret, and may be any word of a sentence */
#define BOM              "\xef\xbb\xbf"

/* --- where --- */

void endpoint_escape(struct span text, struct bytes *url)
{
    for (size_t i = 0; i < text.bytes; i++) {
        const unsigned char c = ((const unsigned char *)text.data)[i];
        const bool safe = (c < 0x80 && isalnum(c)) || (c != '\0' && strchr("-._~/", c));
        bytes_printf(url, safe ? "%c" : "%%%02X", c);
    }
}

/** Portals hand out the query alone, or the whole URL. */
static enum error_code append_query(const char *path, struct bytes *url, struct error *error)
{
    struct bytes line;
    bytes_init(&line, 0);
    enum error_code code = endpoint_secret_read(path, &line, error);
    const char *text = code == ERROR_OK ? (const char *)line.data : "", *mark = strchr(text, '?');
    const char *query = mark ? mark + 1 : text;
    for (const char *at = query; *at && code == ERROR_OK; at++)
        if (!isgraph((unsigned char)*at) || *at == '#')
            code = error_set(error, ERROR_INVALID, "%s isn't the query of a URL, such as sv=2&sig=3f", path);
    bytes_printf(url, "?%s", query);
    bytes_forget(&line);
    return code;
}

enum error_code endpoint_url(const struct relay_peer *peer, const struct segment *segment, struct bytes *out,
                             struct error *error)
{
    bytes_append_text(out, peer->url);
    if (segment) {
        bytes_printf(out, "/%s/", segment->stream);
        endpoint_escape(segment->name, out);
    }
    if (peer->query)
        bytes_printf(out, "?%s", peer->query);
    const enum error_code code = peer->query_file ? append_query(peer->query_file, out, error) : ERROR_OK;
    bytes_append(out, "", 1);
    return code;
}

static size_t origin_bytes(const char *url)
{
    const char *slashes = strstr(url, "://");
    return slashes ? (size_t)(slashes + 3 - url) + strcspn(slashes + 3, "/?#") : 0;
}

bool endpoint_same_origin(const char *url, const char *other)
{
    const size_t length = origin_bytes(url);
    return length > 0 && length == origin_bytes(other) && strncasecmp(url, other, length) == 0;
}

bool endpoint_may_follow(const struct relay_peer *peer, const char *url)
{
    if (memchr(url, '@', origin_bytes(url))) /* what looks like its host would be a user's name */
        return false;
    if (strncmp(url, "http://", 7) == 0)
        return strncmp(peer->url, "http://", 7) == 0 && (peer->plain || relay_is_loopback(url + 7));
    return strncmp(url, "https://", 8) == 0;
}

/* --- proofs --- */

static char *skip_mark(char *text)
{
    return strncmp(text, BOM, strlen(BOM)) == 0 ? text + strlen(BOM) : text;
}

static char *trim_line(char *line)
{
    size_t length = strlen(line);
    while (length > 0 && strchr(BLANKS, line[length - 1]))
        line[--length] = '\0';
    return line + strspn(line, BLANKS);
}

enum error_code endpoint_secret_read(const char *path, struct bytes *out, struct error *error)
{
    if (file_read(path, out, error) != ERROR_OK)
        return error->code;
    bytes_append(out, "", 1);
    char *text = skip_mark((char *)out->data);
    text[strcspn(text, "\n")] = '\0';
    text = trim_line(text);
    memmove(out->data, text, strlen(text) + 1);
    return out->data[0] ? ERROR_OK : error_set(error, ERROR_INVALID, "the first line of %s is empty", path);
}

/** One that says how long the file is, or which it is, would make another file of it. */
static bool is_header_free(const char *line, size_t name_bytes)
{
    static const char *const own[] = {"Content-Length", "Transfer-Encoding", "Content-Range", "Expect",
                                      "Idempotency-Key"};
    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++)
        if (strlen(own[i]) == name_bytes && strncasecmp(line, own[i], name_bytes) == 0)
            return false;
    return true;
}

enum error_code endpoint_headers_parse(char *text, void (*visit)(void *context, const char *line),
                                       void *context, struct error *error)
{
    size_t number = 0;
    for (char *rest = skip_mark(text); rest;) {
        const char *line = trim_line(strsep(&rest, "\n"));
        size_t name = 0;
        number++;
        if (line[0] == '\0' || line[0] == '#')
            continue;
        while (isalnum((unsigned char)line[name]) || line[name] == '-' || line[name] == '_')
            name++;
        if (name == 0 || line[name] != ':' || line[name + 1] == '\0')
            return error_set(error, ERROR_INVALID, "line %zu isn't a header, such as X-Api-Key: 3f2a",
                             number);
        if (!is_header_free(line, name))
            return error_set(error, ERROR_INVALID, "line %zu: the agent sets %.*s itself", number, (int)name,
                             line);
        visit(context, line);
    }
    return ERROR_OK;
}

/* --- answers --- */

void endpoint_reason(struct span answer, char out[ENDPOINT_REASON_BYTES])
{
    const char *text = answer.data;
    size_t length = 0;
    bool in_tag = false, has_words = false;
    const bool has_tags = answer.bytes > 0 && text[0] == '<';
    for (size_t i = 0; i < answer.bytes && length + 1 < ENDPOINT_REASON_BYTES; i++) {
        const unsigned char c = (unsigned char)text[i];
        if (c == '\n' && has_words)
            break;
        in_tag = in_tag || (has_tags && c == '<');
        if (c == '\n')
            length = 0;
        else if (!in_tag && c > ' ')
            out[length++] = (char)c;
        else if (length > 0 && out[length - 1] != ' ')
            out[length++] = ' ';
        has_words = has_words || (!in_tag && (isalnum(c) || c >= 0x80));
        in_tag = in_tag && c != '>';
    }
    length -= length > 0 && out[length - 1] == ' ';
    out[has_words ? length : 0] = '\0';
    utf8_mend(out);
    text_disarm(out);
}

void endpoint_hide(char reason[ENDPOINT_REASON_BYTES], const char *secrets)
{
    for (const char *word = secrets; word && *word;) {
        const size_t length = strcspn(word, " :?&=");
        char *quoted =
            length < SECRET_BYTES_MIN ? NULL : memmem(reason, strlen(reason), word, SECRET_BYTES_MIN);
        if (quoted)
            memcpy(quoted, "...", sizeof "...");
        word += length + (word[length] != '\0');
    }
    utf8_mend(reason);
}
