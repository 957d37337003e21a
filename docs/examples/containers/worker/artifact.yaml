# A worker that is a container; see ../../../workers.md.
name: checkout
version: 2.4.1
check: [./podman, pull, --quiet, &image "registry.example.com/checkout@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"]
worker:
  command: [./podman, run, --rm, --replace, --name=checkout, --network=host, --log-driver=none, *image]
  probe: {http: "http://127.0.0.1:8080/health"}
  stop_after: 15s
  after_stop: [/bin/sh, -c, "./podman system migrate; ./podman rm --force --time=0 --ignore checkout"]
