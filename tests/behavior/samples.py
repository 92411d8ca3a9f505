"""The input of the scenarios. Recordings depend on it, so add to it instead of changing it."""

ORDERS_CSV = """\
id,name,postal_code,price,ordered,paid,note
1,Zoë 李,02134,24.90,2026-03-02,true,"a, ""b\"\""
2,Søren,10115,3.5,2026-03-03,false,
3,=1+1,,1000,2026-03-04,true,"two
lines"
"""

ORDERS = [
    '{"id":1,"total":24.90,"email":"a@example.com","tenant":"acme","test":false,"customer":{"id":"007"}}',
    '{"id":2,"total":5,"email":"b@example.com","tenant":"other","test":true,"customer":{"id":"8"}}',
    '{"id":3,"total":1200.5,"email":null,"tenant":"globex","test":false,"customer":{"id":"Zoë"}}',
]

SHOP = r"""
CREATE TABLE customers (id serial PRIMARY KEY, name text NOT NULL UNIQUE, born date, tags text[], photo bytea);
CREATE TABLE orders (
    id bigint PRIMARY KEY, customer int REFERENCES customers, status text DEFAULT 'open',
    total numeric(10, 2) CHECK (total >= 0), placed timestamptz, details jsonb, gift boolean
);
CREATE INDEX orders_by_status ON orders (status);
CREATE VIEW paid AS SELECT id FROM orders WHERE status = 'paid';
INSERT INTO customers (name, born, tags, photo) VALUES ('Zoë 李', '1990-02-28', '{a,"b c"}', '\x00ff'), ('', NULL, NULL, NULL);
INSERT INTO orders VALUES
    (1, 1, 'paid', 24.90, '2026-03-02 10:00:00.123456+02', '{"n": [1, 2.50]}', true),
    (2, 2, 'open', NULL, NULL, NULL, false);
"""

SQLITE_SHOP = """
CREATE TABLE authors (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, born DATE, active BOOLEAN DEFAULT 1);
CREATE TABLE books (id INTEGER PRIMARY KEY, author INTEGER REFERENCES authors, price REAL, cover BLOB);
INSERT INTO authors VALUES (1, 'Zoë', '1990-02-28', 1), (2, '007', NULL, 0);
INSERT INTO books VALUES (1, 1, 9.5, x'00ff'), (2, NULL, NULL, NULL);
"""
