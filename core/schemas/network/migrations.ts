/** The network service's tables: documents, an index of some of their values, and claims. */
import { createTable, type MigrationDb, type ModuleMigrations } from '#core/state';

export type NetworkTables = {
  network_object: {
    id: string;
    kind: string;
    project_id: string;
    /** JSON: the attributes by the API's own names. */
    document: string;
    revision: number;
    created_at_us: number;
    updated_at_us: number;
  };
  /** The values by which documents are looked up, such as `port.network_id`. */
  network_lookup: { object_id: string; name: string; value: string };
  /** Values that only one object may have, such as an IP address, a MAC or a VLAN ID. */
  network_claim: { scope: string; value: string; object_id: string };
};

export const networkMigrations: ModuleMigrations = {
  room: 'network',
  steps: [{ number: 1, name: 'network', apply: createNetworkTables }],
};

async function createNetworkTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'network_object')
    .text('id', { primaryKey: true, notNull: true })
    .text('kind project_id document')
    .bigint('revision created_at_us updated_at_us')
    .index('kind project_id', { name: 'network_object_by_kind' })
    .execute();
  await createTable(db, 'network_lookup')
    .text('object_id', { references: 'network_object.id', onDelete: 'cascade' })
    .text('name value')
    .primaryKey('name value object_id')
    .index('object_id', { name: 'network_lookup_by_object' })
    .execute();
  // `object_id` has no foreign key, because an address is claimed before its port is written.
  await createTable(db, 'network_claim')
    .text('scope value object_id')
    .primaryKey('scope value')
    .index('object_id', { name: 'network_claim_by_object' })
    .execute();
}
