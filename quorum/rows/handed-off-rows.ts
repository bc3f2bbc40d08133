/** Finds a write that a release up to 0.5 has handed off, and that the primaries still lack. */
import { Failure } from '#common';
import { compareVersions, noVersion, type Row, type RowKey, type ScanRequest } from '#wire';
import type { Core } from '../core.ts';
import { sendHedged } from '../gather.ts';
import { searchedHandoffs } from '../handoff.ts';
import type { Replica } from '../replica.ts';
import type { ScanPages } from './listing.ts';

/** The devices that may have acknowledged a row in place of its primaries. */
function rowHandoffs(core: Core, hash: number): readonly Replica[] {
  const primaries = core.primariesOf(hash).map(({ device }) => device);
  if (core.domains.ofReplicas(primaries) === undefined) return [];
  return searchedHandoffs(core, hash).filter(
    ({ device }) => !core.domains.sharesMachine(device, primaries),
  );
}

/** Invariant: the handoffs are read first, since repair moves a row from them to the primaries. */
export async function readUnlessHandedOff(
  core: Core,
  keys: readonly RowKey[],
  readPrimaries: () => Promise<Row | undefined>,
): Promise<Row | undefined> {
  const reads = keys.flatMap((key) =>
    rowHandoffs(core, key.hash).map((replica) =>
      replica
        .call('row', 0, (device) => device.readRow(key, { body: false }))
        .catch((cause: unknown) => {
          const message = `Device d${replica.device + 1} may have a newer write, and does not answer. Bring it back, or remove it`;
          const options = { cause, facts: { handoff: true }, worded: true };
          throw new Failure('unreachable', 'no-quorum', message, options);
        }),
    ),
  );
  const handedOff = await Promise.all(reads);
  const row = await readPrimaries();
  if (!handedOff.some((one) => one && compareVersions(one.version, row?.version ?? noVersion) > 0))
    return row;
  const message = 'A handoff device has a newer write than the primaries. Retry after repair';
  throw new Failure('conflict', 'update-contended', message);
}

/**
 * An acknowledged write is in two failure domains, so the devices of one domain need not answer.
 */
export async function checkPartition(core: Core, key: ScanRequest, scan: ScanPages): Promise<void> {
  const primaries = core.ownersOf(key.hash);
  // A device that a move is filling may have been a handoff.
  const old = primaries
    .slice(0, primaries.length - (primaries.newcomers ?? 0))
    .map((p) => p.device);
  const former = primaries.filter(({ device }) => !core.domains.sharesMachine(device, old));
  const handoffs = [...rowHandoffs(core, key.hash), ...former];
  if (handoffs.length === 0) return;
  const all = [...new Set([...handoffs, ...primaries])];
  const send = (one: Replica) =>
    one.call('row', 0, (device) => device.aggregate(key.table, key.partition, key.hash));
  const patienceMs = Math.max(...all.map(({ graceMs }) => graceMs));
  const round = { wheel: core.wheel, candidates: all, needed: all.length, send };
  let { answers } = await sendHedged({ ...round, kind: 'row', patienceMs });
  const digestOf = ({ device }: Replica) => answers.find((a) => a.device === device)?.value.digest;
  const absent = () => all.filter((one) => digestOf(one) === undefined);
  const domainOf = core.domains.ofReplicas(old)?.domainOf;
  const isUnknown = () =>
    new Set(absent().map(({ device }) => domainOf?.(device))).size > 1 && !handoffs.every(digestOf);
  // Devices that are only slow, such as disks that spin up, get their whole timeout.
  if (isUnknown()) ({ answers } = await sendHedged({ ...round, kind: 'row' }));
  if (isUnknown()) throw unsettled(absent(), 'may be on devices that do not answer');
  // If a handoff is absent, the only other copy may be on a primary that the others outvote.
  for (const one of handoffs.every(digestOf) ? handoffs : all.filter(digestOf)) {
    const alike = primaries.filter((primary) => digestOf(primary) === digestOf(one));
    if (alike.length <= primaries.length / 2) await checkRows(core, one, key, scan);
  }
}

async function checkRows(core: Core, replica: Replica, range: ScanRequest, scan: ScanPages) {
  let visible = new Map<string, Row>();
  for (let from: string | undefined = ''; from !== undefined;) {
    const request: ScanRequest = { ...range, from, inclusive: true };
    const held = await replica.call('scan', 0, (device) => device.scanRows(request));
    for (const { sort, version, deleted } of held.rows)
      for (let n = 0; compareVersions(version, visible.get(sort)?.version ?? noVersion) > 0; n++) {
        if (n > core.settings.readAttemptsMax) throw unsettled([replica], 'awaits repair');
        if (n > 0) await core.backOff(n); // The write may be in flight.
        const { rows } = await scan({ ...request, from: sort });
        visible = new Map(rows.map((row) => [row.sort, row]));
        if (deleted && visible.get(sort)?.deleted !== false) break;
      }
    from = held.more ? held.rows.at(-1)?.sort : undefined;
  }
}

function unsettled(replicas: readonly Replica[], why: string): Failure {
  const names = replicas.map(({ device }) => `d${device + 1}`).join(', ');
  const message = `A recent write ${why} (${names}). Retry later, and check \`pileus status\``;
  return new Failure('unreachable', 'no-quorum', message);
}
