import js from "@eslint/js";
import hooks from "eslint-plugin-react-hooks";
import ts from "typescript-eslint";

/** Matches three consecutive words. */
const SENTENCE = "/(^|[^0-9a-zA-Z])[a-zA-Z]{2,} [a-z]+ [a-z]{2,}/";

export default ts.config(
  { ignores: ["dist", "src/api/schema.d.ts"] },
  js.configs.recommended,
  ...ts.configs.strictTypeChecked,
  hooks.configs.flat["recommended-latest"],
  {
    languageOptions: {
      parserOptions: { projectService: { allowDefaultProject: ["*.js", "scripts/*.mjs"] } },
    },
    rules: {
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
      "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
      // The router signals redirects by throwing.
      "@typescript-eslint/only-throw-error": [
        "error",
        { allow: [{ from: "package", package: "@tanstack/router-core", name: "Redirect" }] },
      ],
      "max-lines": ["error", { max: 400, skipBlankLines: true, skipComments: true }],
    },
  },
  {
    // User-visible text belongs in `src/text`, so that it can be translated.
    files: ["src/**/*.{ts,tsx}"],
    ignores: ["src/text/**", "**/*.test.*", "src/app/theme.ts"],
    rules: {
      "no-restricted-syntax": [
        "error",
        ...[
          "JSXText[value=/[a-zA-Z]{2}/]",
          "JSXAttribute[name.name=/^(aria-label|label|title|placeholder|description)$/] > Literal[value=/[a-zA-Z]{2}/]",
          `Literal[value=${SENTENCE}]:not(ThrowStatement *, JSXAttribute[name.name=className] *)`,
          `TemplateElement[value.raw=${SENTENCE}]:not(ThrowStatement *, JSXAttribute[name.name=className] *)`,
          "ImportSpecifier[imported.name=plural]",
        ].map((selector) => ({ selector, message: "User-visible text belongs in src/text." })),
      ],
    },
  },
  { files: ["**/*.{js,mjs}"], ...ts.configs.disableTypeChecked },
  {
    files: ["scripts/*.mjs", "e2e/**/*.mjs"],
    languageOptions: {
      globals: {
        console: "readonly",
        process: "readonly",
        fetch: "readonly",
        URL: "readonly",
        setTimeout: "readonly",
        clearTimeout: "readonly",
        // Globals for code that tests run in the browser.
        document: "readonly",
        window: "readonly",
        performance: "readonly",
      },
    },
  },
);
