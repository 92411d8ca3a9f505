/** Strings for error code pages. The page content comes from `docs/errors`. */
export const errorText = {
  missing: "Unknown error code",
  missingHint: "Error codes look like HMD-0010. This one may belong to another version of Hermod.",
} as const;
