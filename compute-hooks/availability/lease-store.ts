/** Host leases. They are rows in the ring, so a host is alive exactly while it can write disks. */

import { Failure } from '#common';
import { leaseTable } from '#core/schemas/compute/referrers';
import type { RowValue, StoredRow, Tables } from '#quorum';

export interface Lease {
  /** `stopped` after a planned stop. Only a readmission ends `fenced`. */
  readonly state: (typeof states)[number];
  /** Rises with each renewal, also while the host is fenced. */
  readonly renewals: number;
  /** Rises before each round of evacuations. */
  readonly fence: number;
  /** The term of the controller that last raised `fence`. */
  readonly term: number;
}

/** Returns the new lease, or undefined to keep the present one. It may be called again. */
export type LeaseChange = (present: Lease | undefined) => Lease | undefined;

export interface LeaseStore {
  list(): Promise<ReadonlyMap<string, Lease>>;
  find(id: string): Promise<Lease | undefined>;
  /** A compare-and-set. Returns what it wrote. */
  change(id: string, change: LeaseChange): Promise<Lease | undefined>;
  delete(id: string): Promise<void>;
}

export const leaseTimes = { renewMs: 2_000, pauseMs: 15_000, fenceMs: 30_000 } as const;

const states = ['alive', 'stopped', 'fenced'] as const;
const location = { table: leaseTable, partition: 'members' };
const membersMax = 10_000;

export function leaseStore(tables: Pick<Tables, 'get' | 'list' | 'update' | 'delete'>): LeaseStore {
  return {
    list: async () => {
      const { entries } = await tables.list({ ...location, limit: membersMax });
      return new Map(
        entries.flatMap(({ row }) => (row ? [[row.sort, decodeLease(row.meta)]] : [])),
      );
    },
    find: async (sort) => {
      const row = await tables.get({ ...location, sort });
      return row && decodeLease(row.meta);
    },
    change: async (sort, change) => {
      let written: Lease | undefined;
      const decide = (row: StoredRow | undefined): RowValue | 'keep' => {
        written = change(row && decodeLease(row.meta));
        return written ? { meta: encodeLease(written), bytes: 0, body: Buffer.alloc(0) } : 'keep';
      };
      // Uses the reserve of a full device, because full disks must not pause every guest.
      await tables.update({ ...location, sort }, decide, { frees: true });
      return written;
    },
    delete: async (sort) => void (await tables.delete({ ...location, sort })),
  };
}

/** docs/formats/host-lease.md */
const header = Buffer.from('PLHL\x01', 'latin1');
const leaseBytes = 24;

export function encodeLease({ state, renewals, fence, term }: Lease): Buffer {
  const bytes = Buffer.concat([header], leaseBytes);
  bytes.writeUInt8(states.indexOf(state), 5);
  bytes.writeUIntBE(renewals, 6, 6);
  bytes.writeUIntBE(fence, 12, 6);
  bytes.writeUIntBE(term, 18, 6);
  return bytes;
}

export function decodeLease(bytes: Buffer): Lease {
  const isKnown = bytes.length === leaseBytes && header.equals(bytes.subarray(0, header.length));
  const state = isKnown ? states[bytes.readUInt8(5)] : undefined;
  if (state === undefined)
    throw new Failure(
      'corrupt',
      'host-lease-unreadable',
      'The lease of a compute host has an unknown format. Upgrade this member to the release of the others',
    );
  return {
    state,
    renewals: bytes.readUIntBE(6, 6),
    fence: bytes.readUIntBE(12, 6),
    term: bytes.readUIntBE(18, 6),
  };
}
