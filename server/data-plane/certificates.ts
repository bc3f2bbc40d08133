/** Wires the rotation of the cluster CA, and the status and metric of certificates. */
import {
  Failure,
  Gauge,
  isFailure,
  noteActivity,
  randomHex,
  randomSecret,
  repeatPoll,
} from '#common';
import type { MembershipHandlers } from '#membership/call-table';
import { writePrivate } from '#membership/folder/data-folder';
import { metricsTokenFile } from '#membership/folder/replaceable-secret';
import { CaRotation, clusterTrust, type RotatedMachine } from '#membership/tls/ca-rotation';
import { catchUpFiles } from '#membership/tls/catch-up';
import { type NodeCall, updateNode } from '#membership/tls/certificate-updates';
import { loadedCertificates, readRevoked } from '#membership/tls/certificates';
import { expiriesOf, expiryNotes } from '#membership/tls/expiry';
import { type ListenersTls, writeClientCa } from '#membership/tls/public-tls';
import { advanceRemovals } from '#membership/tls/removal-rotation';
import { describeRotation } from '#membership/tls/rotation-text';
import type { ServerContext } from '../process/context.ts';
import { reloadAllCertificates } from '../workers/device-workers.ts';
import type { DataPlaneParts } from './parts.ts';
import type { LazyRegions } from './regions/lazy-regions.ts';
import type { Storage } from './storage.ts';

interface CertificateParts extends DataPlaneParts, Storage {
  readonly listenersTls: ListenersTls | undefined;
  readonly regions: Pick<LazyRegions, 'replaceLinkKey' | 'linkKeyProblems'>;
}

export interface Certificates {
  readonly calls: MembershipHandlers<'ca-'>;
  /** Loads the CAs and certificates again, in all threads and listeners. */
  reload(): Promise<void>;
  notes(): Promise<string[]>;
}

export function openCertificates(
  parts: CertificateParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Certificates {
  const { folder, membership, members, listenersTls } = parts;
  const { clock, log, observers } = context;
  const reload = async () => {
    writeClientCa(folder);
    await reloadAllCertificates(context);
    await listenersTls?.refresh?.();
  };
  const alone = { name: context.name, follow: reload };
  const isController = () => !membership.isFollower;
  const rotation = new CaRotation({
    folder,
    context,
    isController,
    shareFiles: async () => members?.hooks()?.shareFiles(),
    replaceRoleCas: async (number) => members?.hooks()?.replaceRoleCas(number) ?? true,
    replaceTokenKeys: async (generation) => {
      // First, because the new token keys travel over the link.
      await parts.regions.replaceLinkKey(generation);
      await parts.control.call('user-replace-token-keys', {}, () => undefined);
    },
    machines: async () => [
      ...storageNodes(parts, context),
      ...(await computeHosts(parts, context)),
      ...(members?.hooks()?.rotatedMembers() ?? [alone]),
    ],
  });
  const revoke = revocationSender(parts, context);
  const removals = {
    folder,
    startRotation: () => rotation.start({ holdBefore: firstHold(parts) }),
    replaceCredentials: () => replaceCredentials(parts, context),
  };
  const run = async (signal: AbortSignal) => {
    if (!isController()) return;
    const marks = members?.hooks()?.removalMarks;
    if (rotation.isRunning || isRemovalPending(parts)) noteActivity(observers);
    if (marks !== undefined) await advanceRemovals({ ...removals, marks });
    await (rotation.isRunning ? rotation.advance(signal) : revoke());
  };
  repeatPoll({ clock, log, observers, name: 'CA rotation', everyMs: 2_000, run }, opened);
  const expiries = () => expiriesOf(loadedCertificates(clock), listenersTls?.tls.certificate);
  new Gauge({
    name: 'pileus_certificate_expiry_timestamp_seconds',
    help: 'When a certificate that this machine uses expires.',
    labelNames: ['certificate'],
    registers: [context.metrics],
    collect() {
      this.reset();
      for (const [certificate, endMs] of expiries()) this.set({ certificate }, endMs / 1000);
    },
  });
  const notes = async () => {
    const isShown = isController() && (rotation.isRunning || isRemovalPending(parts));
    const line = isShown ? describeRotation(await reportOf(rotation, parts)) : undefined;
    const machine = membership.member ?? context.name;
    const expiring = expiryNotes(expiriesOf(loadedCertificates(clock)), machine, clock);
    return [...expiring, ...(line === undefined ? [] : [line])];
  };
  return { reload, notes, calls: rotationCalls(rotation, parts, context) };
}

const isRemovalPending = ({ members }: CertificateParts): boolean =>
  (members?.hooks()?.removalMarks.list().length ?? 0) > 0;

const reportOf = async (rotation: CaRotation, parts: CertificateParts) => ({
  ...(await rotation.report()),
  isRemovalPending: isRemovalPending(parts),
});

/**
 * Clients must get the new CA before the public listeners show a certificate that it has signed.
 */
const firstHold = ({ listenersTls }: CertificateParts) =>
  listenersTls?.authority === undefined ? undefined : 'issue';

async function replaceMetricsToken(
  { folder, members }: CertificateParts,
  { random }: ServerContext,
) {
  const path = folder.path('secrets', metricsTokenFile);
  writePrivate(folder.files, path, `${randomHex(random, 24)}\n`);
  await members?.hooks()?.shareFiles();
}

async function replaceCredentials(parts: CertificateParts, context: ServerContext): Promise<void> {
  const password = randomSecret(context.random, 18);
  try {
    await parts.control.call('user-rotate-admin', { password, areExposed: true }, () => undefined);
  } catch (err) {
    if (!isFailure(err, 'missing')) throw err;
    context.log.warn({ err }, 'the generated administrator is gone, and gets no new credentials');
  }
  // This call shares admin.json too.
  await replaceMetricsToken(parts, context);
}

function rotationCalls(
  rotation: CaRotation,
  parts: CertificateParts,
  context: ServerContext,
): Certificates['calls'] {
  const { folder, membership, regions, tls: prepared } = parts;
  return {
    'ca-show': async () => ({
      ...(await reportOf(rotation, parts)),
      openRegions: regions.linkKeyProblems(),
    }),
    'ca-rotate': async ({ holdBefore, without }) => {
      membership.mustLead();
      if (prepared !== undefined) {
        const message =
          'The CA of a cluster that `pileus prepare` made cannot be replaced online. Stop its processes and give each a certificate of a new CA';
        throw new Failure('conflict', 'bad-certificate', message);
      }
      await rotation.start({
        without,
        holdBefore: holdBefore ?? (rotation.isRunning ? undefined : firstHold(parts)),
      });
      return reportOf(rotation, parts);
    },
    'ca-rotate-metrics-token': async () => {
      membership.mustLead();
      await replaceMetricsToken(parts, context);
    },
    'ca-issue': async ({ name }) => ({
      files: await catchUpFiles(name, { folder, map: membership.map }, context),
    }),
  };
}

function remoteMachine(name: string, call: NodeCall, context: ServerContext): RotatedMachine {
  return {
    name,
    follow: (_step, trust) => updateNode(call, trust, context),
  };
}

function storageNodes({ membership, links }: CertificateParts, context: ServerContext) {
  const { nodes, members = [] } = membership.map;
  return nodes
    .filter(({ name, fingerprint }) => fingerprint && !members.some((one) => one.name === name))
    .map(({ name }) => remoteMachine(name, (call, args) => links.call(name, call, args), context));
}

async function computeHosts({ control, only }: CertificateParts, context: ServerContext) {
  if (only !== 'all') return [];
  const ask = (call: string, args: Record<string, unknown>) =>
    control.call(call, args, () => undefined);
  const names = await ask('host-certified', {});
  return (Array.isArray(names) ? names.map(String) : []).map((name) => {
    const call: NodeCall = (method, args) =>
      ask('host-certificate', { name, call: method, json: JSON.stringify(args) });
    return remoteMachine(name, call, context);
  });
}

/** Sends each connected storage node the revoked certificates, once for each list and session. */
function revocationSender(parts: CertificateParts, context: ServerContext): () => Promise<void> {
  const { folder, links } = parts;
  const sent = new Map<string, string>();
  return async () => {
    for (const node of storageNodes(parts, context)) {
      const revoked = readRevoked(folder.path('secrets'), folder.files);
      if (revoked.length === 0) return;
      const sinceUs = links.find(node.name)?.sinceUs;
      const mark = [sinceUs, ...revoked].join();
      if (sinceUs === undefined || sent.get(node.name) === mark) continue;
      await node.follow(0, await clusterTrust(folder, context));
      sent.set(node.name, mark);
    }
  };
}
