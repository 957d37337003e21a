#include "base/process/exit_code.h"

int exit_code_of(enum error_code code)
{
    switch (code) {
    case ERROR_LOCKED:
    case ERROR_IO:
    case ERROR_NO_SPACE:
    case ERROR_UNAVAILABLE:
    case ERROR_BUSY:
    case ERROR_UNKNOWN:
        return EXIT_ENVIRONMENT;
    default:
        return EXIT_REFUSED;
    }
}
