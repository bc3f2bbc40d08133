/** The bare-metal service's shared state, and its interfaces to other services. */

import type { Kysely, Transaction } from 'kysely';
import { KeyedLocks } from '#common';
import type { OutgoingGate } from '#common/outgoing-gate';
import type { SparseBytes } from '#common/system/sparse';
import { missing, ServiceCore, type ServiceParts } from '#core/api';
import type { Operations } from '#core/operations';
import type { BareMetalSettings } from '#core/schemas/baremetal/settings';
import { findRow, sortedRows, updateRows } from '#core/state';
import type { BareMetalTables, NodeRow, PortRow } from './tables.ts';

export type Tx = Transaction<BareMetalTables>;
export type Db = Kysely<BareMetalTables> | Tx;

export interface NodeLink {
  readonly portId: string;
  /** The `device_id` of the network port: the node's ID, or its server's. */
  readonly deviceId: string;
  readonly macAddress: string;
  readonly host: string;
  readonly device: string;
}

/** All calls are idempotent. */
export interface NodeNetworks {
  /** Creates the port in the provisioning network. */
  connectForBoot(link: NodeLink): Promise<void>;
  /** Marks an unused port as the node's. */
  reserve(portId: string, nodeId: string): Promise<void>;
  connect(link: NodeLink): Promise<void>;
  disconnect(link: NodeLink): Promise<void>;
  /** Deletes a provisioning port, and frees a reserved one. */
  release(portId: string, nodeId: string): Promise<void>;
}

export interface ImageDisk {
  readonly volumeId: string;
  readonly sizeBytes: number;
}

export interface NodeImages {
  /** Fails unless the token's owner can boot a machine from it. */
  check(imageId: string, token: string): Promise<void>;
  /** Undefined while the image is being converted. */
  findDisk(imageId: string): Promise<ImageDisk | undefined>;
  read(volumeId: string, part: { readonly offset: number; readonly length: number }): SparseBytes;
}

export interface BareMetalParts extends ServiceParts {
  readonly operations: Operations;
  readonly settings: BareMetalSettings;
  readonly networks: NodeNetworks;
  readonly images: NodeImages;
  /** While it is closed, BMCs are only read. */
  readonly outgoing?: OutgoingGate;
  readonly passwords: {
    encrypt(nodeId: string, password: string): Promise<string>;
    decrypt(nodeId: string, encrypted: string): Promise<string>;
  };
  /** Builds the ramdisk at first use. Returns the folder with `vmlinuz` and `initrd.gz`. */
  ramdisk(): Promise<string>;
}

export class BareMetalCore extends ServiceCore<BareMetalTables> {
  readonly parts: BareMetalParts;
  readonly startedUs = this.nowUs();
  /** Serializes the changes to a node's network connections. */
  readonly wiring = new KeyedLocks();
  onChange: (nodeId: string) => void = () => undefined;

  constructor(parts: BareMetalParts) {
    super(parts);
    this.parts = parts;
  }

  /** Every change of a node goes through here, so that the scheduler is notified. */
  async update(transaction: Tx, uuid: string, changes: Partial<NodeRow>): Promise<void> {
    await updateRows(
      transaction,
      'baremetal_node',
      { uuid },
      {
        ...changes,
        updated_at_us: this.nowUs(),
        ...(changes.provision_state && { provision_updated_at_us: this.nowUs() }),
      },
    );
    this.announce(transaction, uuid);
  }

  announce(transaction: Tx, uuid: string): void {
    this.state.afterCommit(transaction, () => this.onChange(uuid));
  }
}

export const uuidPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** By UUID or name. */
export async function getNode(db: Db, ident: string): Promise<NodeRow> {
  const uuid = ident.toLowerCase();
  const node = await findRow(
    db,
    'baremetal_node',
    uuidPattern.test(uuid) ? { uuid } : { name: ident },
  );
  if (node === undefined) throw missing(`Node ${ident.slice(0, 255)} could not be found.`);
  return node;
}

export const portsOf = (db: Db, node_uuid: string): Promise<PortRow[]> =>
  sortedRows(db, 'baremetal_port', { node_uuid }, ['created_at_us', 'uuid']);

export const labelOf = (node: NodeRow): string => node.name ?? node.uuid;
