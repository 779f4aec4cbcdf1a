require 'database'

Database.query('CREATE TABLE IF NOT EXISTS orders (key text PRIMARY KEY, due timestamptz NOT NULL DEFAULT now())')
Database.query('CREATE TABLE IF NOT EXISTS shipments (key text NOT NULL, idempotency_key text UNIQUE)')
Database.query('CREATE INDEX IF NOT EXISTS shipments_key ON shipments (key)')
