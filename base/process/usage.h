/* What this process takes of its machine: memory, descriptors, processor time, disk. */
#pragma once

#include <stdint.h>

struct process_usage {
    uint64_t resident_bytes, descriptors, descriptors_max, cpu_us;
    uint64_t store_bytes, log_bytes, mirror_bytes; /* of the files in the data folder */
};

/** Asks the kernel; what can't be read is 0. May wait for the disk: not for the loop thread.
 * @param data_dir  NULL: none */
void usage_read(const char *data_dir, struct process_usage *out);

/** What a thread got of the processors and how long it waited for one, since it began, by the kernel's
 * scheduler; the first is exact to a tick of its clock. */
struct usage_thread {
    uint64_t ran_ns, waited_ns;
};

/** The calling thread's file for usage_thread_read(), to be closed; -1: this kernel doesn't count. */
int usage_thread_open(void);
/** Two microseconds. Zeros for -1. */
void usage_thread_read(int file, struct usage_thread *out);
