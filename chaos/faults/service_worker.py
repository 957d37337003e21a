"""The worker of service.py. It answers every request with its version, while the files in FOLDER let it.

  service_worker.py FOLDER HOST ADDRESS PORT
"""
import os
import socket
import sys
import time

START_S = 0.5  # long enough for the clients to see every switch


def serve_request(listener: socket.socket, version: str) -> None:
    try:
        with listener.accept()[0] as client:
            client.settimeout(0.5)
            client.recv(4096)
            client.sendall(f"HTTP/1.0 200 OK\r\nContent-Length: {len(version)}\r\n\r\n{version}".encode())
    except OSError:
        pass  # no client has come, or it has left


def main(folder: str, host: str, address: str, port: str) -> str:
    def is_cut_off() -> bool:
        return any(os.path.exists(f"{folder}/{name}") for name in ("outage", f"outage-{host}", f"outage-{host}-{version}"))
    version = os.environ["EDGED_VERSION"]
    fails = is_cut_off() or os.path.exists(f"{folder}/broken-{version}")
    with open(f"{folder}/starts", "a", encoding="ascii") as starts:
        starts.write(f"{host} {version}\n")
    if fails:
        return "the worker can't start"
    time.sleep(START_S)
    while os.path.exists(f"{folder}/dead-{version}"):
        time.sleep(0.2)
    with socket.create_server((address, int(port))) as listener:
        listener.settimeout(0.2)
        while not is_cut_off():
            serve_request(listener, version)
    return "the database is down"


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
