-- Returns what `DROP … CASCADE` of the relations in `dropped` takes with it, apart from the parts
-- of another such object: its kind, its identity, its schema and name, and a routine's arguments.
doomed (class, id, part) AS (
    SELECT 'pg_class'::regclass::oid, unnest(relations)::oid, 0 FROM dropped
    UNION SELECT reached.* FROM doomed, LATERAL (
        SELECT classid, objid, objsubid FROM pg_depend WHERE refclassid = class AND refobjid = id AND part IN (0, refobjsubid)
        -- A view is reached through its rule.
        UNION ALL SELECT refclassid, refobjid, refobjsubid FROM pg_depend WHERE classid = class AND objid = id AND objsubid = part AND deptype = 'i'
    ) reached
), whole AS (
    SELECT class, id FROM doomed WHERE part = 0
)
SELECT named.type, named.identity, object_names[1], object_names[2],
    (SELECT oidvectortypes(proargtypes) FROM pg_proc p WHERE p.tableoid = class AND p.oid = id)
FROM doomed, pg_identify_object(class, id, part) named, pg_identify_object_as_address(class, id, part) address
WHERE CASE WHEN part <> 0 THEN (class, id) NOT IN (SELECT * FROM whole)
    -- A partition has rows of its own.
    ELSE named.type IN ('table', 'foreign table') OR NOT EXISTS (
        SELECT FROM pg_depend WHERE classid = class AND objid = id AND deptype <> 'n' AND (refclassid, refobjid) IN (SELECT * FROM whole)) END
ORDER BY 1, 2
