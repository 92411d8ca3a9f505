-- Returns the default schema and the search path, and then a `DatabaseSchema` as JSON.
SELECT current_schema(), array_to_string(ARRAY(SELECT quote_ident(name) FROM unnest(current_schemas(false)) name), ', ');
-- Every name is then printed with its schema.
SET LOCAL search_path = '';
SET LOCAL standard_conforming_strings = on;
SET LOCAL DateStyle = 'ISO, YMD';
SET LOCAL IntervalStyle = postgres;
SET LOCAL extra_float_digits = 3;
SET LOCAL bytea_output = hex;
SET LOCAL jit = off;
-- I11: give up before deadlock detection aborts an application's transaction.
SET LOCAL lock_timeout = '200ms';

WITH spaces AS (
    SELECT oid, nspname FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'
), members AS (
    SELECT classid, objid FROM pg_depend WHERE deptype = 'e'
), relations AS NOT MATERIALIZED (
    SELECT c.*, ARRAY[nspname, relname]::text[] AS name FROM pg_class c JOIN spaces n ON n.oid = relnamespace
), own AS (
    SELECT * FROM relations WHERE ('pg_class'::regclass::oid, oid) NOT IN (SELECT * FROM members)
), actions (code, action) AS (
    VALUES ('a', 'NO ACTION'), ('r', 'RESTRICT'), ('c', 'CASCADE'), ('n', 'SET NULL'), ('d', 'SET DEFAULT')
), counters AS NOT MATERIALIZED (
    SELECT s.*, CASE WHEN has_sequence_privilege(seqrelid, 'SELECT, USAGE')
        THEN coalesce(pg_sequence_last_value(seqrelid)::numeric + seqincrement, seqstart) END AS next
    FROM pg_sequence s
), tables AS (
    SELECT t.name, obj_description(t.oid, 'pg_class') AS comment, t.relkind = 'f' AS is_foreign, t.relpersistence = 'u' AS is_unlogged,
        ARRAY(SELECT to_json(p.name) FROM pg_partition_ancestors(t.oid) a JOIN relations p ON p.oid = a.relid WHERE p.oid <> t.oid) AS partition_of,
        (SELECT json_build_object('table', d.name, 'condition', pg_get_partition_constraintdef(t.oid))
            FROM pg_inherits JOIN pg_partitioned_table ON partrelid = inhparent JOIN relations d ON d.oid = partdefid
            WHERE inhrelid = t.oid AND d.oid <> t.oid) AS default_partition,
        array_remove(ARRAY[
            'partitioning by ' || pg_get_partkeydef(t.oid),
            (SELECT CASE WHEN t.relispartition THEN 'partition of ' ELSE 'inheritance from ' END
                || string_agg(inhparent::regclass::text, ', ' ORDER BY inhseqno) FROM pg_inherits WHERE inhrelid = t.oid),
            CASE WHEN t.relpersistence = 'u' THEN 'UNLOGGED' END
        ], NULL) AS traits,
        ARRAY(SELECT json_build_object(
                'name', attname, 'data_type', format_type(atttypid, atttypmod), 'is_not_null', attnotnull,
                'default', CASE WHEN attgenerated = '' AND adbin IS NOT NULL THEN json_build_object('expression', pg_get_expr(adbin, 0)) END,
                'generated', CASE WHEN attgenerated <> '' THEN pg_get_expr(adbin, adrelid) END,
                'counter', CASE WHEN attidentity <> '' THEN json_build_object('is_always', attidentity = 'a', 'next', (
                    SELECT next FROM pg_depend JOIN counters ON seqrelid = objid AND seqincrement > 0
                    WHERE classid = 'pg_class'::regclass AND refclassid = classid AND refobjid = t.oid AND refobjsubid = attnum AND deptype = 'i')) END,
                'collation', (SELECT collname FROM pg_collation c, pg_type y WHERE c.oid = attcollation AND y.oid = atttypid AND attcollation <> typcollation),
                'comment', col_description(t.oid, attnum))
            FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
            WHERE attrelid = t.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum) AS columns,
        ARRAY(SELECT json_build_object(
                'name', x.relname, 'is_replica_identity', indisreplident,
                'role', CASE WHEN indisprimary THEN 'primary_key' WHEN indisexclusion THEN 'exclusion'
                    WHEN k.oid IS NOT NULL THEN 'unique_constraint' WHEN indisunique THEN 'unique_index' ELSE 'plain' END,
                'method', CASE amname WHEN 'btree' THEN to_json(amname) ELSE json_build_object('other', amname) END,
                'predicate', pg_get_expr(indpred, indrelid),
                'definition', coalesce(pg_get_constraintdef(k.oid), pg_get_indexdef(indexrelid)),
                'parts', ARRAY(SELECT json_build_object('text', coalesce(attname::text, pg_get_indexdef(indexrelid, n + 1, false)),
                        'is_expression', attname IS NULL, 'is_descending', indoption[n] & 1 = 1)
                    FROM generate_series(0, indnkeyatts - 1) n LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[n] ORDER BY n),
                'clauses', array_remove(ARRAY[
                    CASE WHEN indnatts > indnkeyatts THEN 'INCLUDE' END,
                    CASE WHEN to_json(i) ->> 'indnullsnotdistinct' = 'true' THEN 'NULLS NOT DISTINCT' END,
                    CASE WHEN NOT indimmediate THEN 'DEFERRABLE' END,
                    CASE WHEN indoption::int2[] && '{1,2}' THEN 'its order of NULLs' END,
                    (SELECT 'the operator class ' || string_agg(opcname, ', ') FROM pg_opclass WHERE oid = ANY (indclass) AND NOT opcdefault),
                    (SELECT 'its collation' FROM generate_series(0, indnkeyatts - 1) n JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[n]
                        WHERE attcollation <> indcollation[n] LIMIT 1)
                ], NULL))
            FROM pg_index i JOIN pg_class x ON x.oid = indexrelid JOIN pg_am m ON m.oid = x.relam
            LEFT JOIN pg_constraint k ON conrelid = indrelid AND conindid = indexrelid AND contype IN ('p', 'u', 'x')
            WHERE indrelid = t.oid AND (indisvalid OR x.relkind = 'I') ORDER BY x.relname) AS indexes,
        ARRAY(SELECT json_build_object(
                'name', conname, 'parent', (SELECT ARRAY[nspname, relname] FROM pg_class c, pg_namespace n WHERE c.oid = confrelid AND n.oid = relnamespace),
                'columns', ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = conrelid AND attnum = ANY (conkey) ORDER BY array_position(conkey, attnum)),
                'parent_columns', ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = confrelid AND attnum = ANY (confkey) ORDER BY array_position(confkey, attnum)),
                'on_delete', (SELECT action FROM actions WHERE code = confdeltype::text),
                'on_update', (SELECT action FROM actions WHERE code = confupdtype::text),
                'is_deferrable', condeferrable, 'is_deferred', condeferred, 'is_not_valid', NOT convalidated)
            FROM pg_constraint WHERE conrelid = t.oid AND contype = 'f' AND conparentid = 0 ORDER BY conname) AS foreign_keys,
        ARRAY(SELECT json_build_object('name', conname, 'expression', pg_get_expr(conbin, conrelid), 'is_not_valid', NOT convalidated)
            FROM pg_constraint WHERE conrelid = t.oid AND contype = 'c' ORDER BY conname) AS checks
    FROM own t WHERE relkind IN ('r', 'p', 'f') ORDER BY t.name
), sequences AS (
    SELECT s.name, next, seqincrement AS increment, (SELECT name FROM relations WHERE oid = d.refobjid) AS owner,
        concat(format_type(seqtypid, NULL), ' from ', seqmin, ' to ', seqmax, ' by ', seqincrement, CASE WHEN seqcycle THEN ', cycling' END) AS options,
        (SELECT count(*) FROM pg_depend u JOIN pg_attrdef a ON a.oid = u.objid JOIN pg_class c ON c.oid = adrelid AND NOT relispartition
            WHERE u.classid = 'pg_attrdef'::regclass AND u.refclassid = 'pg_class'::regclass AND u.refobjid = s.oid) AS uses
    FROM own s JOIN counters ON seqrelid = s.oid
    LEFT JOIN pg_depend d ON classid = 'pg_class'::regclass AND objid = s.oid AND refclassid = classid AND deptype IN ('a', 'i')
    WHERE deptype IS DISTINCT FROM 'i' ORDER BY s.name
), named (class, id, kind, space, name) AS (
    SELECT tableoid, oid, CASE prokind WHEN 'p' THEN 'procedure' WHEN 'a' THEN 'aggregate' ELSE 'function' END, pronamespace, proname FROM pg_proc
        WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = pg_proc.tableoid AND objid = pg_proc.oid AND deptype = 'i')
    UNION ALL SELECT tableoid, oid, CASE typtype WHEN 'e' THEN 'enum type' WHEN 'd' THEN 'domain' ELSE 'type' END, typnamespace, typname FROM pg_type
        WHERE typtype IN ('e', 'd', 'r') OR typrelid IN (SELECT oid FROM own WHERE relkind = 'c')
    UNION ALL SELECT tableoid, oid, 'collation', collnamespace, collname FROM pg_collation
    UNION ALL SELECT tableoid, oid, 'operator', oprnamespace, oprname FROM pg_operator
    UNION ALL SELECT tableoid, oid, 'statistics object', stxnamespace, stxname FROM pg_statistic_ext
    UNION ALL SELECT tableoid, oid, 'text search configuration', cfgnamespace, cfgname FROM pg_ts_config
    UNION ALL SELECT tableoid, oid, 'text search dictionary', dictnamespace, dictname FROM pg_ts_dict
), attached (kind, relation, name) AS (
    SELECT 'trigger', tgrelid, tgname::text FROM pg_trigger WHERE NOT tgisinternal AND tgparentid = 0
    UNION ALL SELECT 'rule', ev_class, rulename FROM pg_rewrite WHERE rulename <> '_RETURN'
    UNION ALL SELECT 'policy', polrelid, polname FROM pg_policy
    UNION ALL SELECT 'row-level security', oid, '' FROM own WHERE relrowsecurity
    UNION ALL SELECT 'privileges', oid, '' FROM own WHERE EXISTS (SELECT FROM aclexplode(relacl) WHERE grantee <> relowner)
), global (kind, name) AS (
    SELECT 'extension', extname::text FROM pg_extension WHERE extname <> 'plpgsql'
    UNION ALL SELECT 'privileges', oid::regprocedure::text FROM pg_proc
        WHERE proacl IS NOT NULL AND pronamespace IN (SELECT oid FROM spaces) AND (tableoid, oid) NOT IN (SELECT * FROM members)
    UNION ALL SELECT 'event trigger', evtname FROM pg_event_trigger WHERE (tableoid, oid) NOT IN (SELECT * FROM members)
    UNION ALL SELECT 'publication', pubname FROM pg_publication WHERE pubname !~ '^hermod_copy_'
    UNION ALL SELECT 'subscription', subname FROM pg_subscription WHERE subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())
    UNION ALL SELECT 'foreign server', srvname FROM pg_foreign_server
    UNION ALL SELECT 'user mapping', usename || ' on ' || srvname FROM pg_user_mappings
    UNION ALL SELECT 'large objects', '' WHERE EXISTS (SELECT FROM pg_largeobject_metadata)
    UNION ALL SELECT 'database setting', split_part(unnest(setconfig), '=', 1) FROM pg_db_role_setting
        WHERE setrole = 0 AND setdatabase = (SELECT oid FROM pg_database WHERE datname = current_database())
), own_named AS (
    SELECT class, id, kind, ARRAY[nspname, name]::text[] AS name FROM named JOIN spaces n ON n.oid = space WHERE (class, id) NOT IN (SELECT * FROM members)
), routines AS (
    SELECT kind, name, oidvectortypes(proargtypes) AS definition FROM own_named JOIN pg_proc p ON p.tableoid = class AND p.oid = id
), types (kind, name, definition) AS (
    SELECT kind, name, array_to_string(ARRAY(SELECT quote_literal(enumlabel) FROM pg_enum WHERE enumtypid = id ORDER BY enumsortorder), ', ')
        FROM own_named WHERE kind = 'enum type'
    UNION ALL SELECT kind, name, concat_ws(' ', format_type(typbasetype, typtypmod), CASE WHEN typnotnull THEN 'NOT NULL' END, 'DEFAULT ' || pg_get_expr(typdefaultbin, 0),
            (SELECT string_agg(pg_get_constraintdef(k.oid), ' ' ORDER BY conname) FROM pg_constraint k WHERE contypid = id AND contype = 'c'))
        FROM own_named JOIN pg_type y ON y.oid = id WHERE kind = 'domain'
), objects (kind, name, "table", reads) AS (
    SELECT CASE relkind WHEN 'v' THEN 'view' ELSE 'materialized view' END, v.name, NULL::text[],
        ARRAY(SELECT to_json(r.name) FROM relations r WHERE r.oid <> v.oid AND r.oid IN (
            SELECT refobjid FROM pg_rewrite w JOIN pg_depend ON classid = w.tableoid AND objid = w.oid WHERE ev_class = v.oid AND refclassid = 'pg_class'::regclass))
        FROM own v WHERE relkind IN ('v', 'm')
    UNION ALL SELECT kind, name, NULL, '{}' FROM own_named
    UNION ALL SELECT kind, ARRAY['', a.name], r.name, '{}' FROM attached a JOIN own r ON r.oid = relation
    UNION ALL SELECT kind, ARRAY['', name], NULL, '{}' FROM global
)
SELECT json_build_object(
    'version', current_setting('server_version_num')::int / 10000,
    'database', (SELECT json_build_object(
        'name', datname,
        'collation', concat_ws(', ', pg_encoding_to_char(encoding), datcollate, nullif(datctype, datcollate),
            to_json(d) ->> 'daticulocale', to_json(d) ->> 'datlocale'),
        'settings', ARRAY(SELECT unnest(setconfig) FROM pg_db_role_setting WHERE setrole = 0 AND setdatabase = d.oid),
        'privileges', ARRAY(SELECT json_build_array(privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
            FROM aclexplode(coalesce(datacl, acldefault('d', datdba))) WHERE grantee <> datdba))
        FROM pg_database d WHERE datname = current_database()),
    'extension_members', ARRAY(SELECT DISTINCT jsonb_build_array(extname,
            split_part(split_part((pg_identify_object(classid, objid, 0)).identity, '(', 1), ' USING ', 1))
        FROM pg_depend JOIN pg_extension e ON e.oid = refobjid WHERE deptype = 'e' AND extname <> 'plpgsql'),
    'owner_dependent', ARRAY(
        SELECT jsonb_build_array('view', v.name) FROM own v JOIN pg_rewrite w ON ev_class = v.oid
            JOIN pg_depend ON classid = w.tableoid AND objid = w.oid AND refclassid = 'pg_class'::regclass
            JOIN pg_class t ON t.oid = refobjid AND t.relrowsecurity AND t.relowner <> v.relowner
        UNION SELECT jsonb_build_array('function', ARRAY[nspname, proname]) FROM pg_proc p JOIN spaces n ON n.oid = pronamespace
            WHERE prosecdef AND (p.tableoid, p.oid) NOT IN (SELECT * FROM members) AND EXISTS (SELECT FROM own WHERE relowner <> proowner)),
    'tablespaces', ARRAY(SELECT spcname FROM pg_tablespace WHERE has_tablespace_privilege(oid, 'CREATE')),
    'tables', ARRAY(SELECT to_json(t) FROM tables t),
    'sequences', ARRAY(SELECT to_json(s) FROM sequences s),
    'routines', ARRAY(SELECT to_json(r) FROM routines r),
    'types', ARRAY(SELECT to_json(y) FROM types y ORDER BY name),
    'unreadable_sequences', ARRAY(SELECT to_json(name) FROM relations WHERE relkind = 'S' AND NOT has_table_privilege(oid, 'SELECT')),
    'objects', ARRAY(SELECT to_json(o) FROM objects o ORDER BY kind, "table", name))
