"""Seeds of fuzz_http2. httpd_play.h explains the letters in the queries."""
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def fields(*lines: str) -> bytes:
    return b"".join(b"\0" + b"".join(bytes([len(part)]) + part.encode() for part in line.split(" ", 1)) for line in lines)


def head(stream: int, query: str, *lines: str, flags: int = 5, method: str = "PUT") -> bytes:
    return frame(HEADERS, flags, stream, fields(f":method {method}", ":scheme http", ":authority x", f":path /?{query}", *lines))


def upload(stream: int, query: str, *lines: str) -> bytes:
    return head(stream, query, "content-length 4", *lines, flags=4) + frame(DATA, 0, stream, b"ab") + frame(DATA, 9, stream, b"\1cd\0")


WIDE = frame(SETTINGS, 0, 0, b"\0\4\1\0\0\0") + frame(WINDOW_UPDATE, 0, 0, b"\1\0\0\0")
LONG = ["echo " + "a" * 120] * 6
STORIES = {
    "answers": WIDE + b"".join(head(1 + 2 * i, query) for i, query in enumerate(("", "l", "f", "s", "sl", "n", "w", "c", "hwlf"))),
    "uploads": b"".join(upload(1 + 2 * i, query, "expect 100-continue") for i, query in enumerate(("", "h", "b", "e", "he", "hbw"))),
    "resets": b"".join(head(1 + 2 * i, query) + frame(RST_STREAM, 0, 1 + 2 * i, bytes(4)) for i, query in enumerate(("hw", "sl", "lf", "hws"))),
    "narrow": head(1, "lf") + head(3, "s") + frame(PING, 0, 0, bytes(8)) + WIDE,
    "leaving": head(1, "hw") + head(3, "x") + upload(5, "w") + frame(GOAWAY, 0, 0, bytes(8)),
    "fields": head(1, "", "cookie a", "cookie b", "host y") + head(3, "", "echo \1") + head(5, "h", *LONG) + head(7, "l", method="HEAD"),
    "connect": frame(HEADERS, 4, 1, fields(":method CONNECT", ":authority x:1")),
    "trailers": head(1, "b", flags=4) + frame(DATA, 0, 1, b"a") + frame(HEADERS, 5, 1, fields(*LONG)),
    "wrong-length": head(1, "h", "content-length 1", flags=4) + frame(DATA, 1, 1, b"ab") + head(3, "", "content-length 1"),
    "continued": head(1, "hw", flags=1) + frame(CONTINUATION, 4, 1, fields("echo a")) + head(3, "", flags=1) + frame(CONTINUATION, 0, 3) * 9,
    "shed": head(1, "p") + b"".join(head(3 + 2 * i, query, flags=4) for i, query in enumerate("m hm me m bm pm r".split())),
    "stranger": b"".join(head(1 + 2 * i, query, flags=4) for i, query in enumerate(("m", "hm", "me", "m", "m"))) + upload(11, "hw"),
    "huge": head(1, "hws") + head(3, "", *LONG * 4),
}
HTTP2_INPUTS = {f"{name}-{seed}": bytes([seed]) + story for name, story in STORIES.items() for seed in (0, 7)}
HTTP2_INPUTS["encrypted"] = (b"\xff" + STORIES["answers"]).ljust(1024, b"\0")
