/* The words that mark a name as a secret's. The agent masks what is assigned to such a name, and the command line stores it as a secret.
 *
 * Threads: any. */
#pragma once

/** How a node's refusal begins if it can keep no secrets. Nodes of every release say it, and the command line looks for it. */
#define SECRETS_NEED_SECURITY "secrets need `security: on`"

/** Whether the name ends with a word that marks secrets, or the value has a URL with a password, which the
 * mask hides too. DB_PASSWORD and apiKey are such names; PASSWORD_FILE and TOKEN_TTL aren't. */
bool secret_is_likely(const char *name, const char *value);

/** @return what follows the longest secret-marking word at the beginning of the text; NULL: it begins with
 * none */
const char *secret_name_skip(const char *text);

/** Ignores case. @param word  in lower case; each `_` stands for any number of `separators`
 * @return what follows the word; NULL: the text doesn't begin with it */
const char *secret_name_skip_word(const char *text, const char *word, const char *separators);
