# The agent of this host. edged reads this file once, at its start; every setting: /usr/share/doc/autonomy-edge/reference/agent.md
#
#   sudo -u edged edged --check-config --config /etc/autonomy/edged.yaml
#   sudo systemctl enable --now edged

# Where the agent's lines go: stderr is the journal; file: `log` in run_dir.
log: stderr

# What workers print goes to the journal, too, under the artifact's name.
#journal: true

# The host's name in the fleet; the machine's own when it is left out.
#name: web-1

# What plans choose hosts by.
#labels: {region: eu}

# Nodes of the control plane. Without any the agent does what edgectl says.
#urls: [https://n1.example.net:7101, https://n2.example.net:7101]

# A file with the host's token; `autonomy fleet add HOST` prints both files.
#token_file: /etc/autonomy/edged.token

# Where programs of this host ask for flags, or off; `flags.json` in /var/lib/edged has them, too.
#flags: {listen: "127.0.0.1:7479"}

# By default, workers, hooks and probes can't reach the token or other artifacts' data. With true, they write only to their own
# folders; false turns confinement off. See confinement.md.
#confine: true

# Who signs artifacts. With a key here nothing unsigned runs on this host; `autonomy artifact keygen` makes one.
#trusted_keys: []

# Who signs agents. With a key here, `autonomy fleet upgrade` can replace this agent. Use another key than for artifacts.
#agent_keys: []
