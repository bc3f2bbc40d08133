/** The region's key, settings and directory, in one shared row (docs/formats/region-link.md). */

import { X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { type Static, Type } from 'typebox';
import { assert, type Clock, Failure, type Random, randomHex } from '#common';
import { type MasterSecret, Sealer } from '#common/crypto/master-keys';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';
import { type CertificateAndKey, createCa } from '#wire';
import { chooseName, Directory, type RegionEntry } from './directory.ts';

export const RegionRecord = Type.Object({
  revision: Type.Integer(),
  selfId: Type.String(),
  certificate: Type.String(),
  sealedKey: Type.String(),
  /** Newest first. */
  formerKeys: Type.Optional(
    Type.Array(Type.Object({ certificate: Type.String(), sealedKey: Type.String() })),
  ),
  /** The last `pileus ca rotate`, and the IDs of the peers that still accept the former key. */
  keyRotation: Type.Optional(
    Type.Object({
      generation: Type.Integer(),
      isReplaced: Type.Boolean(),
      waitsFor: Type.Array(Type.String()),
    }),
  ),
  /** The operator has set the addresses, so members do not add their own. */
  hasFixedAddresses: Type.Boolean(),
  limits: Type.Array(Type.Object({ region: Type.String(), bytesPerSecond: Type.Number() })),
  invitations: Type.Array(
    Type.Object({
      secretHash: Type.String(),
      untilUs: Type.Number(),
      usedBy: Type.Optional(Type.String()),
      /** The IDs under which `usedBy` had been removed when it first used the invitation. */
      formerIds: Type.Optional(Type.Array(Type.String())),
    }),
  ),
  directory: Directory,
});
export type RegionRecord = Static<typeof RegionRecord>;

export interface RegionStoreParts {
  readonly tables: Rows;
  readonly secret: MasterSecret;
  readonly clock: Clock;
  readonly random: Random;
}

type StoredKey = Pick<RegionRecord, 'certificate' | 'sealedKey'>;

const recordId = 'self';
const formerKeysMax = 4;

export class RegionStore {
  /** The same object until the key is replaced. */
  own: CertificateAndKey;
  record: RegionRecord;
  /** When the record was last read successfully. */
  readAtMs: number;
  private readonly records: ControlRecords<typeof RegionRecord>;
  private readonly parts: RegionStoreParts;
  private readonly listeners: (() => void)[] = [];

  private constructor(parts: RegionStoreParts, record: RegionRecord) {
    this.records = new ControlRecords(parts.tables, 'region', RegionRecord);
    this.parts = parts;
    this.record = record;
    this.readAtMs = parts.clock.monotonicMs();
    this.own = openKey(parts, record);
  }

  /** Creates the record if there is none. */
  static async open(parts: RegionStoreParts): Promise<RegionStore> {
    const records = new ControlRecords(parts.tables, 'region', RegionRecord);
    const found = await records.find(recordId);
    if (found !== undefined) return new RegionStore(parts, found);
    const first = await firstRecord(parts);
    await records.update(recordId, (present) => (present === undefined ? first : undefined));
    return RegionStore.open(parts);
  }

  get directory(): Directory {
    return this.record.directory;
  }

  get self(): RegionEntry {
    const self = this.directory.regions.find(({ id }) => id === this.record.selfId);
    assert(self !== undefined, 'a region is in its own directory');
    return self;
  }

  get peers(): readonly RegionEntry[] {
    return this.directory.regions.filter(({ id }) => id !== this.record.selfId);
  }

  /** The region's name is fixed once it has had a peer. */
  get wasJoined(): boolean {
    return this.peers.length + this.directory.removed.length > 0;
  }

  get(name: string): RegionEntry {
    const { regions } = this.directory;
    const found = regions.find((region) => region.name === name);
    if (found !== undefined) return found;
    const message = `There is no region ${name}. The regions are: ${regions.map((region) => region.name).join(', ')}`;
    throw new Failure('missing', 'region-missing', message);
  }

  get formerKeys(): CertificateAndKey[] {
    return (this.record.formerKeys ?? []).map((stored) => openKey(this.parts, stored));
  }

  limitOf(name: string): number | undefined {
    return this.record.limits.find(({ region }) => region === name)?.bytesPerSecond;
  }

  follow(listener: () => void): void {
    this.listeners.push(listener);
  }

  async refresh(): Promise<void> {
    const found = await this.records.find(recordId);
    this.readAtMs = this.parts.clock.monotonicMs();
    if (found === undefined || found.revision <= this.record.revision) return;
    if (found.certificate !== this.own.certificate) this.own = openKey(this.parts, found);
    this.record = found;
    for (const listener of this.listeners) listener();
  }

  async update(change: (present: RegionRecord) => Partial<RegionRecord>): Promise<void> {
    await this.records.update(recordId, (present = this.record) => {
      const changed = { ...present, ...change(present) };
      // A limit ends with its region, so that a replacement of the same name does not inherit it.
      const idOf = ({ directory }: RegionRecord, region: string) =>
        directory.regions.find(({ name }) => name === region)?.id;
      const limits = changed.limits.filter(
        ({ region }) => idOf(changed, region) === (idOf(present, region) ?? ''),
      );
      const next = { ...changed, limits };
      return isDeepStrictEqual(next, present)
        ? undefined
        : { ...next, revision: next.revision + 1 };
    });
    await this.refresh();
  }

  /** Invitations end, because they name the former fingerprint. */
  async replaceKey(generation: number): Promise<void> {
    const { fingerprint, ...created } = await createKey(this.parts, this.self.id);
    await this.update(({ certificate, sealedKey, formerKeys = [], directory, selfId }) => {
      const regions = directory.regions.map((entry) =>
        entry.id === selfId ? { ...entry, fingerprint, revision: entry.revision + 1 } : entry,
      );
      const waitsFor = regions.map(({ id }) => id).filter((id) => id !== selfId);
      return {
        ...created,
        formerKeys: [{ certificate, sealedKey }, ...formerKeys].slice(0, formerKeysMax),
        keyRotation: { generation, isReplaced: true, waitsFor },
        directory: { ...directory, regions },
        invitations: [],
      };
    });
  }

  updateSelf(
    change: (self: RegionEntry, record: RegionRecord) => Partial<RegionEntry>,
  ): Promise<void> {
    return this.update((record) => {
      const regions = record.directory.regions.map((entry) => {
        const next = entry.id === record.selfId ? { ...entry, ...change(entry, record) } : entry;
        return isDeepStrictEqual(next, entry) ? entry : { ...next, revision: entry.revision + 1 };
      });
      return { directory: { ...record.directory, regions } };
    });
  }
}

const sealerOf = ({ secret, random }: RegionStoreParts) => new Sealer(secret, 'region key', random);

function openKey(
  parts: RegionStoreParts,
  { certificate, sealedKey }: StoredKey,
): CertificateAndKey {
  const key = sealerOf(parts).open(Buffer.from(sealedKey, 'base64'));
  const message =
    "The region's private key cannot be decrypted with this cluster's secret. Restore the secrets folder from a backup of this cloud";
  if (key === undefined) throw new Failure('corrupt', 'stored-key-unreadable', message);
  return { certificate, key: key.toString() };
}

async function createKey(parts: RegionStoreParts, id: string) {
  const { clock, random } = parts;
  const { certificate, key } = await createCa({ cluster: `region ${id}`, clock, random });
  return {
    certificate,
    sealedKey: sealerOf(parts).seal(key).toString('base64'),
    fingerprint: new X509Certificate(certificate).fingerprint256,
  };
}

async function firstRecord(parts: RegionStoreParts): Promise<RegionRecord> {
  const { clock, random } = parts;
  const id = randomHex(random, 16);
  const { certificate, sealedKey, fingerprint } = await createKey(parts, id);
  const name = chooseName(undefined, []);
  const self: RegionEntry = {
    id,
    name,
    fingerprint,
    joinedAtUs: clock.nowUs(),
    revision: 0,
    addresses: [],
    api: '',
    dashboard: '',
  };
  return {
    revision: 0,
    selfId: id,
    certificate,
    sealedKey,
    hasFixedAddresses: false,
    limits: [],
    invitations: [],
    directory: { id, regions: [self], removed: [], home: { name, term: 1 } },
  };
}
