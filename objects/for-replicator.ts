/**
 * What `replicator/` may use of this module beyond `index.ts`. No other module imports this file.
 *
 * The replicator writes copies of versions that were created elsewhere, with their IDs, times and
 * stamps, so it works below the client operations. These functions do not authorize and do not
 * check quotas. The calls in the other direction are the hooks in `replication/DESIGN.md`.
 */
export { readContainer } from './containers/read-container-row.ts';
export { listAll } from './rows/list-all.ts';
export { containerTable, objectRef } from './rows/tables.ts';
export { typedRow } from './rows/typed-row.ts';
export { containerAt } from './shards/shard-map.ts';
