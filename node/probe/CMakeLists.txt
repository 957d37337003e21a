# node/probe: measures what clients feel, and judges what they were told (check/). Nodes run it in drills, and the command line in
# `cluster probe`. Its users link fsm/ themselves, because that must come before the store that they choose.
autonomy_library(probe autonomy_base PkgConfig::JANSSON)
