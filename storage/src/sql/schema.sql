-- Hermod metadata store, format 1. Times are Unix milliseconds. Strings are stored as UTF-8 bytes, because an ID can be any string.
-- Treat these tables as read-only.

CREATE TABLE IF NOT EXISTS hermod_objects (
    kind {key} NOT NULL,
    id {key} NOT NULL,
    version BIGINT NOT NULL,       -- revision at which it was last written
    created_ms BIGINT NOT NULL,
    changed_ms BIGINT NOT NULL,
    document {long} NOT NULL,
    PRIMARY KEY (kind, id)
) {table};

CREATE TABLE IF NOT EXISTS hermod_leases (
    name {key} NOT NULL PRIMARY KEY,
    node BIGINT NOT NULL,          -- that holds it, or held it last
    start BIGINT,                  -- of the process that holds it; NULL after a release
    epoch BIGINT NOT NULL,
    until_ms BIGINT NOT NULL,
    since BIGINT NOT NULL          -- first epoch of this node's tenure
) {table};

CREATE TABLE IF NOT EXISTS hermod_journal (
    sequence BIGINT NOT NULL PRIMARY KEY,
    at_ms BIGINT NOT NULL,
    actor {key} NOT NULL,          -- the user
    action {key} NOT NULL,
    entity_kind {key} NOT NULL,
    entity_id {key} NOT NULL,
    document {long} NOT NULL
) {table};

-- Recent changes, which nodes that share the store poll to see each other's writes.
CREATE TABLE IF NOT EXISTS hermod_changes (
    sequence BIGINT NOT NULL PRIMARY KEY,
    revision BIGINT NOT NULL,
    kind {key},                    -- NULL for a lease
    name {key} NOT NULL            -- id of the object, or name of the lease
) {table};

-- Each process's last transaction. A process that lost a commit response checks here whether the commit succeeded.
CREATE TABLE IF NOT EXISTS hermod_writers (
    writer BIGINT NOT NULL PRIMARY KEY,
    written BIGINT NOT NULL,       -- number of its last transaction
    at_ms BIGINT NOT NULL
) {table};

-- A single row, which every writer locks.
CREATE TABLE IF NOT EXISTS hermod_meta (
    only_row SMALLINT NOT NULL PRIMARY KEY,
    format BIGINT NOT NULL,
    store {key} NOT NULL,          -- this store's own id
    revision BIGINT NOT NULL,      -- of the last transaction
    now_ms BIGINT NOT NULL,        -- store time: never goes back
    next_entry BIGINT NOT NULL,    -- number of the next journal entry
    bytes BIGINT NOT NULL,         -- that objects and entries count for
    entries BIGINT NOT NULL,       -- rows of hermod_journal
    leases BIGINT NOT NULL,        -- rows of hermod_leases
    next_change BIGINT NOT NULL    -- number of the next change
) {table};
