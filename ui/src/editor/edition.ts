/** The edition that new workflows are written in. */
export const LATEST_EDITION = 2;
