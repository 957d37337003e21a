// ESLint's settings for tests/tidy/lint.py, which installs the packages into build/npm.
import { createRequire } from "node:module";

const require = createRequire(new URL("../../build/npm/", import.meta.url));
const globals = require("globals");

export default [
  require("@eslint/js").configs.recommended,
  { files: ["**/*.js"], languageOptions: { globals: globals.browser } },
  { files: ["**/*.mjs", "**/*.cjs"], languageOptions: { globals: globals.nodeBuiltin } },
];
