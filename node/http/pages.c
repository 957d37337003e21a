#include "node/http/pages.h"

#include <link.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define BLOCK_BYTES 4096u /* divides every page size */

static _Thread_local bool releases_next;

static uintptr_t page_start(uintptr_t address)
{
    return address - address % (uintptr_t)getpagesize();
}

void pages_release(void *start, size_t bytes)
{
    const uintptr_t first = page_start((uintptr_t)start + (uintptr_t)getpagesize() - 1),
                    end = page_start((uintptr_t)start + bytes);
    if (first < end)
        (void)madvise((void *)first, end - first, MADV_DONTNEED);
}

void pages_release_next_buffer(void)
{
    releases_next = true;
}

/* Reading a page that was never written maps the kernel's shared page of zeros. */
static void *memset_sparingly(void *start, int value, size_t bytes)
{
    static _Alignas(BLOCK_BYTES) uint8_t zeros[BLOCK_BYTES];
    if (value != 0 || bytes < BLOCK_BYTES)
        return memset(start, value, bytes);
    if (releases_next)
        pages_release(start, bytes);
    releases_next = false;
    for (uint8_t *at = start; bytes > 0;) {
        const size_t rest = BLOCK_BYTES - (uintptr_t)at % BLOCK_BYTES, length = rest < bytes ? rest : bytes;
        if (memcmp(at, zeros, length) != 0)
            explicit_bzero(at, length); /* gcc would inline a slower memset() */
        at += length;
        bytes -= length;
    }
    return start;
}

/* --- the library's table of imported functions --- */

static const ElfW(Phdr) * find_segment(const struct dl_phdr_info *library, uint32_t type)
{
    for (size_t i = 0; i < library->dlpi_phnum; i++)
        if (library->dlpi_phdr[i].p_type == type)
            return &library->dlpi_phdr[i];
    return NULL;
}

static const Elf64_Rela *find_relocation(const uintptr_t tags[DT_NUM], int table_tag, int size_tag,
                                         const char *name)
{
    const Elf64_Rela *table = (const void *)tags[table_tag];
    const Elf64_Sym *symbols = (const void *)tags[DT_SYMTAB];
    const char *names = (const char *)tags[DT_STRTAB];
    for (size_t i = 0; i < tags[size_tag] / sizeof *table; i++)
        if (strcmp(names + symbols[ELF64_R_SYM(table[i].r_info)].st_name, name) == 0)
            return &table[i];
    return NULL;
}

/* @return where the library keeps the function's address; 0: not found */
static uintptr_t find_import(const struct dl_phdr_info *library, const char *name)
{
    const ElfW(Phdr) *dynamic = find_segment(library, PT_DYNAMIC);
    uintptr_t tags[DT_NUM] = {0};
    if (dynamic == NULL || sizeof(void *) != sizeof(Elf64_Addr))
        return 0;
    for (const Elf64_Dyn *at = (const void *)(library->dlpi_addr + dynamic->p_vaddr); at->d_tag != DT_NULL;
         at++)
        if (at->d_tag < DT_NUM)
            tags[at->d_tag] = at->d_un.d_ptr;
    /* On amd64 and arm64, glibc has turned these offsets into addresses. */
    if (tags[DT_RELA] <= library->dlpi_addr)
        return 0;
    const Elf64_Rela *found = find_relocation(tags, DT_JMPREL, DT_PLTRELSZ, name);
    if (found == NULL) /* built with -fno-plt */
        found = find_relocation(tags, DT_RELA, DT_RELASZ, name);
    return found != NULL ? library->dlpi_addr + found->r_offset : 0;
}

/* The loader has made the whole pages of this segment read-only. */
static bool is_protected(const struct dl_phdr_info *library, uintptr_t address)
{
    const ElfW(Phdr) *relro = find_segment(library, PT_GNU_RELRO);
    return relro != NULL && address >= page_start(library->dlpi_addr + relro->p_vaddr) &&
           address < page_start(library->dlpi_addr + relro->p_vaddr + relro->p_memsz);
}

static int rebind_library(struct dl_phdr_info *library, size_t info_bytes, void *context)
{
    (void)info_bytes, (void)context;
    const uintptr_t slot =
        strstr(library->dlpi_name, "/libmicrohttpd.so") != NULL ? find_import(library, "memset") : 0;
    void *page = (void *)page_start(slot);
    if (slot == 0 || (is_protected(library, slot) && mprotect(page, 1, PROT_READ | PROT_WRITE) != 0))
        return 0;
    *(uintptr_t *)slot = (uintptr_t)memset_sparingly;
    if (is_protected(library, slot))
        (void)mprotect(page, 1, PROT_READ);
    return 1;
}

static void search_libraries(void)
{
    (void)dl_iterate_phdr(rebind_library, NULL);
}

void pages_rebind_memset(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, search_libraries);
}
