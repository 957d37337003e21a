/* The cluster's label: the name and colour by which people tell it from other clusters, and the URL at which they
 * reach it. It is part of the state, so a restore brings back the backup's. */
#pragma once

#include <stdint.h>

#include "base/limits.h"

#define LABEL_URL_BYTES_MAX 255u

enum label_colour {
    LABEL_GREY,
    LABEL_BLUE,
    LABEL_GREEN,
    LABEL_RED,
    LABEL_VIOLET,
    LABEL_ORANGE,
    LABEL_COLOUR_COUNT
};
extern const char *const label_colour_names[LABEL_COLOUR_COUNT];

/** A plain value; all zero while nothing is set. */
struct cluster_label {
    char name[NAME_BYTES_MAX + 1];
    uint32_t colour;
    char url[LABEL_URL_BYTES_MAX + 1]; /* without a slash at its end */
};

struct reader;
struct cluster_label label_read(struct reader reader);
/** Its name, or else one made of the cluster's id: "cluster-9f86d081". */
void label_name(const struct cluster_label *self, const char *cluster_id, char out[NAME_BYTES_MAX + 1]);
