/* Where the Debian package keeps a node's files. Commands use these paths when they are given no others. */
#pragma once

#define PACKAGE_CONFIG_DIR  "/etc/autonomy"
#define PACKAGE_CONFIG_FILE PACKAGE_CONFIG_DIR "/autonomyd.yaml"
#define PACKAGE_DATA_DIR    "/var/lib/autonomy"
#define PACKAGE_AUDIT_DIR   PACKAGE_DATA_DIR "/audit"
