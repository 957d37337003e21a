/* Marks that come with pasted text: no-break spaces, invisible characters, typographic quotes and ``` lines.
 *
 * To YAML they are letters, so they would become part of a label or a command. A file that has them is refused.
 *
 * Releases up to 0.7.0 removed them instead, and packed the manifest as it was. Such an archive may be installed or signed,
 * and can't be corrected, so the pasted_mend_*() functions keep that reading for archives. They must not change. */
#pragma once

#include "base/bytes.h"
#include "base/document/document_nodes.h"

#define NO_BREAK_SPACE "\xc2\xa0"

/** What a scalar is read as. */
enum scalar_use {
    SCALAR_KEY,
    SCALAR_WORD,  /* a word of a command, or the value of a label or a variable */
    SCALAR_PROSE, /* any other text, which may quote someone */
    SCALAR_TYPED  /* a name, a number, a choice */
};

/** Whether blanks around the scalar are left out. */
bool scalar_is_trimmed(const struct document_node *scalar, enum scalar_use use);
/** @return why the scalar is refused, and what to do; NULL: it has no mark that could be misread */
const char *pasted_find_fault(const struct document_nodes *file, const struct document_node *scalar,
                              enum scalar_use use);
/** Whether the text must be written in quotes because of a mark of pasted text. */
bool pasted_needs_quotes(const char *text);

/** As document_readable(), for an archive's manifest: without ``` lines, and with blanks for the no-break spaces around its keys. */
void pasted_mend_file(struct span text, struct bytes *out);
/** A scalar of an archive's manifest without the marks around it. @param plain  whether it had no quotes of any kind */
struct span pasted_mend_scalar(const struct document_node *scalar, enum scalar_use use, bool *plain);
