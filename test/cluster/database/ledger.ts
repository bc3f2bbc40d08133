/** A self-checking ledger: each entry updates accounts that are derived from its number. */

const accounts = 20_000;
/** Each commit writes many pages, all of which its flush must cover. */
const touched = 20;
const touchedBy = `(n * 7919 + k * 997) % ${accounts}`;
const each = `generate_series(0, ${touched - 1}) k`;

/** The accounts do not fit in memory, and each update also changes an index. */
export const ledgerTables = `
CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL, about text NOT NULL);
CREATE INDEX by_balance ON accounts (balance);
CREATE TABLE entries (n bigint PRIMARY KEY);
CREATE FUNCTION enter(n bigint) RETURNS void LANGUAGE sql AS $$
  UPDATE accounts SET balance = balance + n WHERE id IN (SELECT ${touchedBy} FROM ${each});
  INSERT INTO entries VALUES (n);
$$;
INSERT INTO accounts SELECT id, 0, repeat(md5(id::text), 10) FROM generate_series(0, ${accounts - 1}) id;
ANALYZE accounts;
`;

/** The count equals the maximum if no entry is missing. */
export const entriesQuery = "SELECT count(*) || ' ' || coalesce(max(n), 0) FROM entries";

export const wrongAccountsQuery = `
SELECT count(*) FROM accounts FULL JOIN (
  SELECT ${touchedBy} AS id, sum(n) AS balance FROM entries, ${each} GROUP BY 1
) expected USING (id) WHERE accounts.balance IS DISTINCT FROM coalesce(expected.balance, 0)
`;
