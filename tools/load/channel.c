#include "tools/load/channel.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/crypto/certificate.h"

/* One for all: it holds nothing. */
static gnutls_certificate_credentials_t nothing(void)
{
    static gnutls_certificate_credentials_t credentials;
    if (!credentials)
        tls_must(gnutls_certificate_allocate_credentials(&credentials), "credentials");
    return credentials;
}

void channel_open(struct channel *self, int fd, bool secure, bool http2)
{
    *self = (struct channel){.fd = fd, .shaking = secure};
    if (!secure)
        return;
    tls_must(
        gnutls_init(&self->session, GNUTLS_CLIENT | GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS | GNUTLS_NO_SIGNAL),
        "a session");
    tls_must(gnutls_set_default_priority(self->session), "priorities");
    tls_must(gnutls_credentials_set(self->session, GNUTLS_CRD_CERTIFICATE, nothing()), "credentials");
    const gnutls_datum_t protocol = {(unsigned char *)"h2", 2};
    if (http2)
        tls_must(gnutls_alpn_set_protocols(self->session, &protocol, 1, 0), "ALPN");
    gnutls_transport_set_int(self->session, fd);
}

/** As a system call says it. */
static ssize_t told(ssize_t code)
{
    if (code >= 0)
        return code;
    errno = code == GNUTLS_E_AGAIN ? EAGAIN : code == GNUTLS_E_INTERRUPTED ? EINTR : ECONNRESET;
    return -1;
}

/** @return 0: it is over */
static int shake(struct channel *self)
{
    int code = 0;
    while (self->shaking && (code = gnutls_handshake(self->session)) < 0 && !gnutls_error_is_fatal(code) &&
           code != GNUTLS_E_AGAIN)
        continue; /* an alert that is only a warning */
    self->shaking = self->shaking && code < 0;
    return code;
}

ssize_t channel_send(struct channel *self, const void *data, size_t length)
{
    if (!self->session)
        return send(self->fd, data, length, MSG_NOSIGNAL);
    const int code = shake(self);
    return told(code < 0 ? code : gnutls_record_send(self->session, data, length));
}

ssize_t channel_receive(struct channel *self, void *out, size_t room)
{
    if (!self->session)
        return recv(self->fd, out, room, 0);
    const int code = shake(self);
    return told(code < 0 ? code : gnutls_record_recv(self->session, out, room));
}

bool channel_waits_for_peer(const struct channel *self)
{
    return self->shaking;
}

void channel_close(struct channel *self)
{
    if (self->session)
        gnutls_deinit(self->session);
    if (self->fd >= 0)
        close(self->fd);
    *self = (struct channel){.fd = -1};
}
