/** Wires the rotation of the cluster CA, and the status and metric of certificates. */
import { Failure, Gauge, noteActivity, randomHex, repeatPoll, type Undo } from '#common';
import type { MembershipHandlers } from '#membership/call-table';
import { writePrivate } from '#membership/folder/data-folder';
import { metricsTokenFile } from '#membership/folder/replaceable-secret';
import { CaRotation, clusterTrust, type RotatedMachine } from '#membership/tls/ca-rotation';
import { catchUpFiles } from '#membership/tls/catch-up';
import { type NodeCall, updateNode } from '#membership/tls/certificate-updates';
import { loadedCertificates, readRevoked } from '#membership/tls/certificates';
import { expiriesOf, expiryNotes } from '#membership/tls/expiry';
import { type ListenersTls, writeClientCa } from '#membership/tls/public-tls';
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
  opened: Undo,
): Certificates {
  const { folder, membership, members, listenersTls } = parts;
  const { clock, log } = context;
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
  const run = async (signal: AbortSignal) => {
    if (!isController()) return;
    if (rotation.isRunning) noteActivity(log);
    await (rotation.isRunning ? rotation.advance(signal) : revoke());
  };
  repeatPoll({ clock, log, name: 'CA rotation', everyMs: 2_000, run }, opened);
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
    const isShown = isController() && rotation.isRunning;
    const line = isShown ? describeRotation(await rotation.report()) : undefined;
    const machine = membership.member ?? context.name;
    const expiring = expiryNotes(expiriesOf(loadedCertificates(clock)), machine, clock);
    return [...expiring, ...(line === undefined ? [] : [line])];
  };
  return { reload, notes, calls: rotationCalls(rotation, parts, context) };
}

function rotationCalls(
  rotation: CaRotation,
  { folder, membership, members, listenersTls, regions, tls: prepared }: CertificateParts,
  context: ServerContext,
): Certificates['calls'] {
  return {
    'ca-show': async () => ({
      ...(await rotation.report()),
      openRegions: regions.linkKeyProblems(),
    }),
    'ca-rotate': async ({ holdBefore, without }) => {
      membership.mustLead();
      if (prepared !== undefined) {
        const message =
          'The CA of a cluster that `pileus prepare` made cannot be replaced online. Stop its processes and give each a certificate of a new CA';
        throw new Failure('conflict', 'bad-certificate', message);
      }
      // Clients must get the new CA before the public listeners show a certificate of it.
      const hasClients = listenersTls?.authority !== undefined && !rotation.isRunning;
      await rotation.start({
        without,
        holdBefore: holdBefore ?? (hasClients ? 'issue' : undefined),
      });
      return rotation.report();
    },
    'ca-rotate-metrics-token': async () => {
      membership.mustLead();
      writePrivate(
        folder.files,
        folder.path('secrets', metricsTokenFile),
        `${randomHex(context.random, 24)}\n`,
      );
      await members?.hooks()?.shareFiles();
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
