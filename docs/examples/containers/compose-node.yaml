# The configuration of every node in compose.yaml: each takes its name and addresses from its host name.
data_dir: /var/lib/autonomy/node
api:
  listen: 0.0.0.0:7101
wire:
  listen: 0.0.0.0:7201
insecure: true
bootstrap: true
join: ["http://n1:7101", "http://n2:7101", "http://n3:7101"]
