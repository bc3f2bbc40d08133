/** An in-memory engine for API tests. It tracks volumes and their sources, but no data. */
import { Failure } from '#common';
import type { EngineCredentials, EngineSource, VolumeEngine } from '../engine.ts';

interface MemoryVolume {
  readonly id: string;
  readonly name: string;
  readonly state: string;
  readonly sealed: boolean;
  project: string;
  sizeBytes: number;
  readonly from: EngineSource | undefined;
  readonly snapshots: Map<string, number>;
  readonly attachments: Map<string, EngineCredentials>;
  qos: object;
  keyId: string | undefined;
}

export interface MemoryEngine extends VolumeEngine {
  readonly volumes: ReadonlyMap<string, MemoryVolume>;
  /** Calls with this name fail with this failure. */
  failing: { readonly call: string; readonly failure: Failure } | undefined;
}

export function memoryEngine(): MemoryEngine {
  const volumes = new Map<string, MemoryVolume>();
  /** The previous content of each unsettled replacement, by the replacement's ID. */
  const replaced = new Map<string, MemoryVolume | undefined>();
  const the = (id: string): MemoryVolume => {
    const volume = volumes.get(id);
    if (volume !== undefined) return volume;
    throw new Failure('missing', 'volume-missing', 'There is no such volume', { facts: { id } });
  };
  const engine: MemoryEngine = {
    volumes,
    failing: undefined,
    get: async (id) => the(id),
    report: async () => ({ volumes: [], isComplete: true, untilS: 0, stepS: 10 }),
    list: async (project) => ({
      entries: [...volumes.values()].filter((one) => one.project === project),
      next: undefined,
    }),
    create: async ({
      id,
      name,
      project,
      sizeBytes,
      from,
      qos,
      encryption,
      sealed = false,
      replace,
    }) => {
      check('create');
      if (from !== undefined && 'volume' in from) the(from.volume);
      if (replace !== undefined && !replaced.has(replace.id)) {
        replaced.set(replace.id, volumes.get(id));
        volumes.delete(id);
      }
      const created: MemoryVolume = volumes.get(id) ?? {
        id,
        name,
        state: 'ready',
        sealed,
        project,
        sizeBytes,
        from,
        snapshots: new Map(),
        attachments: replaced.get(replace?.id ?? '')?.attachments ?? new Map(),
        qos: qos ?? {},
        keyId: encryption?.keyId,
      };
      volumes.set(id, created);
      return created;
    },
    settleReplacement: async (volume, replacement, keep) => {
      const old = replaced.get(replacement);
      if (!replaced.delete(replacement) || keep === 'new') return;
      if (old === undefined) volumes.delete(volume);
      else volumes.set(volume, old);
    },
    delete: async (id, { cascade = false } = {}) => {
      check('delete');
      if (the(id).snapshots.size > 0 && !cascade)
        throw new Failure('conflict', 'snapshot-in-use', 'The volume has snapshots');
      volumes.delete(id);
    },
    connected: async () => [],
    writers: async () => [],
    releaseWriters: async () => [],
    holding: async () => ({ generation: 0, holders: [], fenced: [] }),
    take: async () => 1,
    giveBack: async () => {},
    reconnect: async () => {},
    extend: async (id, sizeBytes) => {
      check('extend');
      the(id).sizeBytes = sizeBytes;
      return the(id);
    },
    change: async (id, { project, qos }) => {
      if (project !== undefined) the(id).project = project;
      if (qos !== undefined) the(id).qos = qos;
      return the(id);
    },
    rekey: async (id, keyId) => {
      the(id).keyId = keyId;
      return the(id);
    },
    contents: async (volume) => ({
      sizeBytes: the(volume).sizeBytes,
      hold: async () => undefined,
      async *read() {},
    }),
    snapshot: async (volume, { id = '' }) => {
      check('snapshot');
      the(volume).snapshots.set(id, the(volume).sizeBytes);
      return { id, name: '', sizeBytes: the(volume).sizeBytes, createdUs: 0 };
    },
    snapshotTogether: (spec) =>
      Promise.all([...spec].map(([volume, id]) => engine.snapshot(volume, { id }))),
    listSnapshots: async (volume) =>
      [...the(volume).snapshots].map(([id, sizeBytes]) => ({
        id,
        name: '',
        sizeBytes,
        createdUs: 0,
      })),
    deleteSnapshot: async (volume, snapshot) => {
      the(volume).snapshots.delete(snapshot);
    },
    revert: async (volume, to) => {
      if ('snapshot' in to && !the(volume).snapshots.has(to.snapshot))
        throw new Failure('missing', 'snapshot-missing', 'There is no such snapshot');
      return the(volume);
    },
    attach: async ({ id = '', volume, mode = 'rw', record: given, replaces }) => {
      const present = the(volume).attachments.get(id);
      const record = replaces ? given : (present?.record ?? given);
      const secret = `${volume}/${id}`;
      const names = { exportName: secret, tlsExportName: `tls:${id}` };
      const fresh = { id, volume, mode, ...names, pskIdentity: id, pskKey: '00' };
      const created = { ...((replaces && present) || fresh), ...(record && { record }) };
      the(volume).attachments.set(id, created);
      return created;
    },
    credentials: async (volume, attachment) => {
      const credentials = the(volume).attachments.get(attachment);
      if (credentials !== undefined) return credentials;
      throw new Failure('missing', 'attachment-missing', 'There is no such attachment');
    },
    detach: async (volume, attachment) => {
      the(volume).attachments.delete(attachment);
    },
    backup: async ({ id, volume, snapshot, parent, prefix, store }) => {
      check('backup');
      await store.put(`${prefix}/manifest`, [Buffer.from(JSON.stringify({ volume, snapshot }))]);
      return {
        id,
        volume,
        snapshot,
        sizeBytes: the(volume).sizeBytes,
        createdUs: 0,
        prefix,
        chain: parent === undefined ? [] : [...parent.chain, parent.prefix],
        objects: 1,
        changedBytes: 0,
        shippedBytes: 0,
      };
    },
    checkBackup: async ({ record, store }) => void (await store.get(`${record.prefix}/manifest`)),
    deleteBackup: async ({ record, store }) => store.delete(`${record.prefix}/manifest`),
    restore: async ({ record, store, id = '', sizeBytes = record.sizeBytes, ...spec }) => {
      await store.get(`${record.prefix}/manifest`);
      return engine.create({ ...spec, id, sizeBytes });
    },
  };
  function check(call: string): void {
    if (engine.failing?.call === call) throw engine.failing.failure;
  }
  return engine;
}
