#include "node/offline/defaults.h"

#include <stdlib.h>

#include "base/bytes.h"

static const char *first_given(const char *option, const char *variable, const char *fallback)
{
    return text_given(option)     ? option
           : text_given(variable) ? variable
           : text_given(fallback) ? fallback
                                  : NULL;
}

const char *defaults_config_file(const char *given)
{
    return first_given(given, getenv("AUTONOMY_CONFIG_FILE"), PACKAGE_CONFIG_FILE);
}

const char *defaults_operator(const char *given)
{
    return first_given(given, getenv("AUTONOMY_OPERATOR"), getenv("SUDO_USER"));
}
