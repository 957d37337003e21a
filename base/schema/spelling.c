#include "base/schema/spelling.h"

#include <string.h>

static uint32_t least(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

uint32_t spelling_distance(const char *a, const char *b)
{
    const size_t rows = strlen(a), columns = strlen(b);
    uint32_t cost[SPELLING_BYTES_MAX + 1][SPELLING_BYTES_MAX + 1];
    if (rows > SPELLING_BYTES_MAX || columns > SPELLING_BYTES_MAX)
        return UINT32_MAX;
    for (uint32_t i = 0; i <= rows; i++)
        cost[i][0] = i;
    for (uint32_t j = 0; j <= columns; j++)
        cost[0][j] = j;
    for (size_t i = 1; i <= rows; i++) {
        for (size_t j = 1; j <= columns; j++) {
            cost[i][j] =
                least(least(cost[i - 1][j], cost[i][j - 1]) + 1, cost[i - 1][j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                cost[i][j] = least(cost[i][j], cost[i - 2][j - 2] + 1);
        }
    }
    return cost[rows][columns];
}

bool spelling_near(const char *a, const char *b)
{
    return spelling_distance(a, b) <= (strlen(b) > 5 ? 2u : 1u);
}
