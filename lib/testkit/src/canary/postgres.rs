//! One canary round on PostgreSQL.

use super::{CanaryObservations, CanarySqlClient};

/// Runs an update and a delete against every table in the schema `$SCHEMA`. It never waits, because
/// tests look for waiting sessions, and it rolls back to release each table's lock before taking
/// the next.
const WRITES: &str = "DO $$ DECLARE t record; BEGIN \
    FOR t IN SELECT format('%I.%I', n.nspname, c.relname) AS name, (SELECT attname FROM pg_attribute WHERE attrelid = c.oid \
        AND attnum > 0 AND NOT attisdropped AND attidentity = '' AND attgenerated = '' ORDER BY attnum LIMIT 1) AS col \
        FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = '$SCHEMA' AND c.relkind = 'r' LOOP \
    BEGIN \
        EXECUTE format('LOCK TABLE ONLY %s IN ROW EXCLUSIVE MODE NOWAIT', t.name); \
        EXECUTE format('DELETE FROM ONLY %s WHERE false', t.name); \
        IF t.col IS NOT NULL THEN EXECUTE format('UPDATE ONLY %s SET %2$I = %2$I WHERE false', t.name, t.col); END IF; \
        RAISE SQLSTATE 'CA000'; \
    EXCEPTION WHEN SQLSTATE 'CA000' OR lock_not_available OR undefined_table OR undefined_column OR invalid_schema_name THEN NULL; \
        WHEN OTHERS THEN RAISE WARNING 'HARM: %', SQLERRM; \
    END; END LOOP; END $$";

/// Finds Hermod's locks on the schema's tables that conflict with writers, and the sessions that
/// Hermod blocks on those tables. Reading a sequence takes the same lock as `nextval`, which no
/// writer waits for.
const LOCKS: &str = "WITH locks AS (SELECT l.*, c.relname, c.relkind, a.application_name = 'hermod' AS is_hermod FROM pg_locks l \
        JOIN pg_stat_activity a USING (pid) JOIN pg_class c ON c.oid = l.relation JOIN pg_namespace n ON n.oid = c.relnamespace \
        WHERE n.nspname = '$SCHEMA' AND a.datname = current_database()) \
    SELECT format('HARM: Hermod takes a %s on %s', mode, relname) FROM locks \
        WHERE is_hermod AND mode NOT IN ('AccessShareLock', 'ShareUpdateExclusiveLock') \
        AND (relkind, mode) <> ('S', 'RowExclusiveLock') \
    UNION SELECT format('WAIT: transaction %s waits for Hermod to get a %s on %s', w.virtualtransaction, w.mode, w.relname) \
        FROM locks w JOIN locks h ON h.is_hermod AND h.pid = ANY (pg_blocking_pids(w.pid)) WHERE NOT w.granted AND NOT w.is_hermod";

pub(super) fn round(client: &CanarySqlClient, schema: &str) -> CanaryObservations {
    let [writes, locks] = [WRITES, LOCKS].map(|sql| sql.replace("$SCHEMA", schema));
    let (output, errors) = client.run(&["-v", "VERBOSITY=verbose", "-c", &writes, "-c", &locks]);
    let mut observations = CanaryObservations::parse(&format!("{output}\n{errors}"));
    // Tests kill servers, so a lost connection is not harm. An error in the canary's own SQL must
    // not go unnoticed, though.
    let sql_errors = errors.lines().filter(|line| line.starts_with("ERROR:  42"));
    observations.harm.extend(sql_errors.map(str::to_owned));
    observations
}
