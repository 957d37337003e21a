/* The ways in which older agents unpacked an archive. */
#include "agent/retired/retired.h"
#include "base/archive/tarball.h"

bool retired_choose_older_unpacker(struct tarball_bounds *bounds)
{
    if (bounds->composes_names)
        return false;
    bounds->composes_names = bounds->keeps_macos_files; /* as agents before 0.4.0 did */
    bounds->keeps_macos_files = true;                   /* as agents before 0.7.0 did */
    return true;
}
