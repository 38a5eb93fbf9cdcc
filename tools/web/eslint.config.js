// The lint rules of the dashboard. tools/web/check runs ESLint from the root of the project.

import js from "@eslint/js";

export default [
  js.configs.recommended,
  {
    linterOptions: { reportUnusedDisableDirectives: "error" },
    rules: {
      "no-undef": "off", // The type checker reports unknown names, and it knows the browser's globals.
      curly: "error",
      eqeqeq: "error",
      "max-depth": ["error", 4],
      "max-len": ["error", 150],
      "max-lines-per-function": ["error", 70],
      "max-params": ["error", 6],
      "no-eval": "error",
      "no-new-func": "error",
      "no-shadow": "error",
      "no-var": "error",
      "prefer-const": "error",
      "no-restricted-properties": ["error", ...["innerHTML", "outerHTML", "insertAdjacentHTML"].map((property) => (
        { property, message: "Keys are untrusted text; build nodes with dom.js." }))],
    },
  },
];
