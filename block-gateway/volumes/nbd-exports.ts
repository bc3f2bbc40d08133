/**
 * Maps NBD export names to volumes and authorizes clients:
 *   - A network client presents an attachment's secret or pre-shared key, which is valid only for
 *     that volume, and only while its project and its holder have access.
 *   - The operator's unix socket accepts a volume ID, `VOLUME@SNAPSHOT`, or a retained time such as
 *     `VOLUME@2026-11-28T08:00:00Z`.
 *   - A compute host's socket accepts the secrets of attachments whose guests run on that host.
 * A forbidden export is indistinguishable from a missing export.
 */

import { Failure, inParallel, isFailure } from '#common';
import { dirtyBitmapPrefix, dirtyFlag } from '#common/nbd/protocol';
import { missingVolume } from '../engine/head/head-row.ts';
import type {
  AttachOptions,
  ExportRequest,
  NbdAttachment,
  NbdClient,
  NbdExportInfo,
  NbdExports,
  NbdRelay,
  StatusRun,
} from '../nbd/exports.ts';
import { type AuthenticatedAttachment, useNotedEveryMs } from './attachments.ts';
import type { NbdWriter } from './holder/held-volume.ts';
import { isMovable } from './holder/held-volume.ts';
import { holds } from './holder/holding.ts';
import { readHolding } from './holder/holding-row.ts';
import type { ConnectionFilter } from './holder/router.ts';
import type { ConnectionEnd } from './holder/seats.ts';
import { type SessionConnection, Sessions } from './holder/sessions.ts';
import { LimitedDevice } from './limited-device.ts';
import { bestEffort } from './points.ts';
import type { OpenPoint } from './service.ts';
import type { VolumesOfGateway } from './volumes.ts';

export interface VolumeExportsOptions {
  /** Lets network clients open volumes by ID, without credentials. */
  readonly openExports?: boolean;
  /** The project whose volumes clients of the unix socket may list, if any. */
  readonly listProject?: () => Promise<string | undefined>;
  /** Whether the attachment's guest runs on this compute host. If unset, no guest does. */
  readonly isAt?: (
    host: string,
    of: { readonly volume: string; readonly attachment: string },
  ) => Promise<boolean>;
  /** Clients wait until this resolves. */
  readonly ready?: Promise<void> | undefined;
  /** Whether the secret suffices for local guests, so that they do not depend on `isAt`. */
  readonly trustsLocalGuests?: () => boolean;
  /** For clients other than guests and the operator. If unset, the secret suffices. */
  readonly projects?: ProjectAccess;
  /** May replace the error for an export that is not found. */
  readonly explain?: (error: unknown) => Promise<never>;
}

export interface ProjectAccess {
  /** `record` belongs to the client's attachment. */
  mayConnect(project: string, record: string | undefined): Promise<boolean>;
  /** Calls `listener` whenever an answer may have changed. */
  onChange(listener: () => Promise<void>): void;
}

/** The access that an export name grants to a client. */
interface Granted {
  readonly volume: string;
  readonly snapshot?: string;
  readonly atMs?: number;
  readonly attachment?: string;
  readonly nonce?: string;
  readonly multiattach?: boolean | undefined;
  readonly generation?: number | undefined;
  /** Nobody else can write the volume for as long as this grant's secret is valid. */
  readonly isExclusive?: boolean;
  /** Set if the connection ends when this project loses its access. */
  readonly project?: string;
  readonly record?: string;
  readonly readOnly: boolean;
}

type Opened = NbdAttachment & { readonly writer?: NbdWriter };

const contextsMax = 64;
const checksInFlightMax = 16;
/** Snapshot IDs contain no colon, so they never match. */
const instant = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,3})?Z$/;

export function volumeExports(
  volumes: VolumesOfGateway,
  options: VolumeExportsOptions = {},
): NbdExports {
  return new VolumeExports(volumes, options);
}

class VolumeExports implements NbdExports {
  private readonly volumes: VolumesOfGateway;
  private readonly options: VolumeExportsOptions;
  /** By volume, each connection's disconnect function and grant. */
  private readonly cuts = new Map<string, Map<() => void, Granted>>();
  private readonly sessions: Sessions;
  private readonly useNotedMs = new WeakMap<Granted, number>();

  constructor(volumes: VolumesOfGateway, options: VolumeExportsOptions) {
    this.volumes = volumes;
    this.options = options;
    this.sessions = new Sessions(volumes.routerParts.context.log);
    volumes.onDetach((volume, ended) => {
      for (const [cut, by] of this.cuts.get(volume) ?? []) if (isOf(by, ended)) cut();
    });
    const { projects } = options;
    projects?.onChange(() => this.cutRefused(projects));
  }

  private async cutRefused(projects: ProjectAccess): Promise<void> {
    const connections = [...this.cuts.values()].flatMap((ofVolume) => [...ofVolume]);
    const isRefused = async ({ project, volume, attachment }: Granted) => {
      if (project === undefined) return false;
      if (!(await projects.mayConnect(project, undefined))) return true;
      // The attachment may have been handed over since the client connected.
      const now = attachment && (await this.volumes.attachments.findRecord(volume, attachment));
      return !!now && !(await projects.mayConnect(project, now));
    };
    // A volume that cannot be read must not keep the later connections open.
    const errors: unknown[] = [];
    await inParallel(connections, checksInFlightMax, async ([cut, by]) => {
      if (await isRefused(by).catch((error: unknown) => void errors.push(error))) cut();
      else this.noteUse(by);
    });
    if (errors.length > 0) throw errors[0];
  }

  /** The client does not wait for the write. */
  private noteUse(granted: Granted): void {
    const { project, volume, attachment } = granted;
    if (project === undefined || attachment === undefined) return;
    const { clock, log } = this.volumes.routerParts.context;
    if (clock.monotonicMs() - (this.useNotedMs.get(granted) ?? -Infinity) < useNotedEveryMs) return;
    this.useNotedMs.set(granted, clock.monotonicMs());
    void this.volumes.attachments
      .noteUse(volume, attachment)
      .catch((err: unknown) => log.info({ err, volume }, "an export's use was not noted"));
  }

  async find(name: string, client: NbdClient): Promise<NbdExportInfo | undefined> {
    const granted = await this.grant(name, client);
    if (granted === undefined) return undefined;
    const { volume, snapshot, atMs } = granted;
    try {
      const info = await this.volumes.get(volume);
      if (atMs !== undefined) return await this.past(granted);
      const snapshots = await this.volumes.listSnapshots(volume);
      const one = snapshots.find(({ id }) => id === snapshot);
      if (snapshot !== undefined && one === undefined) return undefined;
      const readOnly = granted.readOnly || info.sealed || info.mirror === true;
      const contexts = snapshots
        .slice(-contextsMax)
        .map(({ id }) => `${dirtyBitmapPrefix}${id}`)
        .filter(() => !readOnly);
      const sizeBytes = one?.sizeBytes ?? info.sizeBytes;
      return { sizeBytes, readOnly, isImmutable: isImmutable(granted, info), contexts };
    } catch (error) {
      if (isFailure(error, 'missing')) return undefined;
      // The time is outside the retention period.
      if (isFailure(error, 'conflict') && atMs !== undefined) return undefined;
      throw error;
    }
  }

  /** The size at a point in time is known only after opening it. */
  private async past(granted: Granted): Promise<NbdExportInfo> {
    const { device, release } = await this.openPoint(granted);
    const { sizeBytes } = device;
    release();
    return { sizeBytes, readOnly: true, contexts: [] };
  }

  async attach(name: string, options: AttachOptions): Promise<NbdAttachment> {
    const granted = await this.grant(name, options.client);
    if (granted === undefined) {
      const error = missingVolume(name.slice(0, 36));
      await this.options.explain?.(error);
      throw error;
    }
    const info = await this.volumes.get(granted.volume);
    const opened: Opened =
      granted.readOnly || info.sealed || info.mirror === true
        ? await this.openPoint(granted)
        : await this.openVolume(name, granted, options);
    if (options.client.host !== undefined) this.replace(granted);
    const { meter, leave } = this.volumes.routerParts.traffic.join(granted.volume, {
      attachment: granted.attachment,
      address: options.client.address,
      isGuest: options.client.host !== undefined,
      readOnly: opened.readOnly,
    });
    let uncount = () => {};
    // A closed connection stops counting at once, although its requests may still be ending.
    const unregister = this.register(granted, () => {
      uncount();
      opened.noteEnd?.('interrupted');
      options.cut();
    });
    const release = () => {
      uncount();
      leave();
      unregister();
      opened.release();
    };
    try {
      if (options.client.host === undefined) uncount = this.volumes.connections.add(granted.volume);
      if (opened.writer !== undefined) {
        this.volumes.nbdWriters.add(opened.writer);
        await this.volumes.router.writers.admit(opened.writer);
      }
      // The grant may have been revoked before this connection was registered.
      if (
        (await this.grant(name, options.client)) === undefined ||
        opened.writer?.volume.head.mirror
      )
        throw missingVolume(name.slice(0, 36));
    } catch (error) {
      opened.noteEnd?.('interrupted');
      release();
      throw error;
    }
    this.noteUse(granted);
    return { ...opened, isImmutable: isImmutable(granted, info), meter, release };
  }

  /** Any gateway can serve a read-only export by itself. */
  route(
    request: ExportRequest,
    attach: () => Promise<NbdAttachment>,
  ): Promise<NbdAttachment | NbdRelay> {
    const writableVolume = async () => {
      const granted = await this.grant(request.name, request.client);
      return granted?.readOnly === false ? granted.volume : undefined;
    };
    return this.volumes.router.routeNbd(writableVolume, request, attach);
  }

  list(client: NbdClient): Promise<readonly string[]> | undefined {
    const { listProject } = this.options;
    if (!client.local || listProject === undefined) return undefined;
    return listProject().then(async (project) => {
      if (project === undefined) return [];
      return (await this.volumes.list(project)).entries.map((entry) => entry.id);
    });
  }

  private async grant(name: string, client: NbdClient): Promise<Granted | undefined> {
    await this.options.ready;
    const { host } = client;
    if (host === undefined)
      return await this.withinProject(
        await this.unlessEnded(await this.grantAnyone(name, client)),
        client,
      );
    const known = await this.volumes.attachments.authenticate(name);
    if (known === undefined) return undefined;
    // A relaying gateway has checked the host itself.
    const isTrusted =
      client.via !== undefined ||
      (client.remote !== true && this.options.trustsLocalGuests?.() === true);
    if (isTrusted) return grantOf(known);
    const of = { volume: known.volume, attachment: known.id };
    return (await this.options.isAt?.(host, of)) === true ? grantOf(known) : undefined;
  }

  /** A taker's secret is valid only while the volume's row names its generation. */
  private async unlessEnded(granted: Granted | undefined): Promise<Granted | undefined> {
    if (granted?.generation === undefined) return granted;
    const holding = await readHolding(this.volumes.options.tables, granted.volume);
    if (!holds(holding, granted.attachment ?? '', granted.generation)) return undefined;
    const [only, second] = holding.holders;
    return { ...granted, isExclusive: only?.isShared === false && second === undefined };
  }

  private async withinProject(
    granted: Granted | undefined,
    { local, remote }: NbdClient,
  ): Promise<Granted | undefined> {
    const { projects } = this.options;
    const isOperator = local && remote !== true;
    if (granted === undefined || projects === undefined || isOperator) return granted;
    const info = await this.volumes.get(granted.volume).catch((error: unknown) => {
      if (!isFailure(error, 'missing')) throw error;
    });
    const isAllowed =
      info !== undefined && (await projects.mayConnect(info.project, granted.record));
    return isAllowed ? { ...granted, project: info.project } : undefined;
  }

  private async grantAnyone(name: string, client: NbdClient): Promise<Granted | undefined> {
    const { attachments } = this.volumes;
    if (client.identity !== undefined) {
      const known = await attachments.identified(client.identity);
      if (known === undefined) return undefined;
      const own =
        name === '' || name === known.volume || name.startsWith(`${known.volume}.${known.id}.`);
      return own ? grantOf(known) : undefined;
    }
    const known = await attachments.authenticate(name, client);
    if (known !== undefined) return grantOf(known);
    if (!client.local && this.options.openExports !== true) return undefined;
    const [volume = '', point] = name.split('@');
    if (point === undefined) return { volume, readOnly: false, multiattach: false };
    if (!instant.test(point)) return { volume, snapshot: point, readOnly: true };
    const atMs = Date.parse(point);
    return Number.isNaN(atMs) ? undefined : { volume, atMs, readOnly: true };
  }

  private async openVolume(
    name: string,
    granted: Granted,
    options: AttachOptions,
  ): Promise<Opened> {
    const { client, contexts } = options;
    const { volume: id, attachment, nonce, generation } = granted;
    const { seats, context } = this.volumes.routerParts;
    const { volume, release } = await this.volumes.hold(id);
    const points = new Map<string, OpenPoint>();
    const ending = new AbortController();
    const credential = attachment === undefined ? undefined : `${attachment}.${nonce}`;
    let how: ConnectionEnd = 'broken';
    const noteEnd = (noted: ConnectionEnd) => {
      if (how !== 'closed') how = noted;
    };
    const cut = () => {
      noteEnd('interrupted');
      options.cut();
    };
    const writer: NbdWriter = { volume, client, credential, cut, gone: ending.signal };
    const end = () => {
      this.volumes.nbdWriters.delete(writer);
      ending.abort(new Failure('closed', 'nbd-gone', 'The NBD client disconnected'));
      release();
      for (const point of points.values()) releaseInBackground(point);
    };
    const { writeThrough, nbdMultiConn } = context.settings;
    let session: SessionConnection;
    let isReplaced = () => false;
    try {
      for (const context of contexts) {
        const snapshot = context.slice(dirtyBitmapPrefix.length);
        points.set(context, await this.volumes.openReadOnly(id, { snapshot }));
      }
      const right = await seats.join({
        ...writer,
        volume: id,
        attachment: attachment ?? '',
        generation,
        isShared: granted.multiattach !== false,
        isGranted: async () => (await this.grantAnyone(name, client))?.nonce === nonce,
        isReplaced: () => isReplaced(),
        // A worker knows how the connection ended only when it has closed it.
        howItEnded: async () => {
          await this.volumes.threads?.disconnected();
          return how;
        },
      });
      const isPlain = generation === undefined && client.host === undefined;
      session = this.sessions.join({ writer, right, isMultiConn: nbdMultiConn && isPlain });
      isReplaced = () => session.isReplaced;
    } catch (error) {
      how = 'interrupted';
      end();
      throw error;
    }
    const policy = () => this.volumes.router.writers;
    // Any other client could resend over the writes of a client that came in between.
    const mustResend = client.canResend && granted.isExclusive && writeThrough !== 'always';
    const isWriteThrough = () =>
      writeThrough === 'auto'
        ? !mustResend && policy().outlivesGateway(writer)
        : writeThrough === 'always';
    const rules = () => ({
      isWriteThrough: isWriteThrough(),
      mayResend: policy().mayResend(writer),
      readsNeedLease: policy().readsNeedLease(writer),
      isMember: policy().isMember,
    });
    const seat = isMovable(volume) ? volume : { volume };
    return {
      writer,
      mustResend,
      isWriteThrough,
      place: isMovable(volume)
        ? (connection, terms) => volume.serve({ writer, session, connection, terms, rules })
        : undefined,
      device: new LimitedDevice({ seat, writer, policy, session }),
      readOnly: false,
      status: (context, offset, length, runsMax) => {
        const point = points.get(context);
        if (point === undefined) throw missingVolume(context);
        return seat.volume.changedSince(point.volume, { offset, length, runsMax }).map(dirtyRun);
      },
      noteEnd,
      release: end,
    };
  }

  private async openPoint(granted: Granted): Promise<NbdAttachment> {
    const { volume: id, snapshot, atMs } = granted;
    const when = atMs === undefined ? undefined : { atMs };
    const point = await this.volumes.openReadOnly(id, snapshot === undefined ? when : { snapshot });
    return {
      device: point.volume,
      readOnly: true,
      status: () => {
        throw missingVolume(id);
      },
      release: () => releaseInBackground(point),
    };
  }

  /**
   * Closes the hypervisor's previous connection to this disk. It may be half-open: a broken network
   * goes unnoticed, and so does a close while the socket is paused.
   */
  private replace({ volume, attachment, nonce }: Granted): void {
    for (const [cut, by] of this.cuts.get(volume) ?? [])
      if (by.attachment === attachment && by.nonce === nonce) cut();
  }

  private register(granted: Granted, cut: () => void): () => void {
    const { volume } = granted;
    const known = this.cuts.get(volume) ?? new Map<() => void, Granted>();
    this.cuts.set(volume, known.set(cut, granted));
    return () => {
      known.delete(cut);
      if (known.size === 0 && this.cuts.get(volume) === known) this.cuts.delete(volume);
    };
  }
}

function grantOf(known: AuthenticatedAttachment): Granted {
  const { volume, id, nonce, mode, multiattach, generation, snapshot } = known;
  const point = snapshot !== undefined && { snapshot };
  return {
    volume,
    attachment: id,
    nonce,
    multiattach,
    generation,
    ...point,
    ...(known.record && { record: known.record }),
    readOnly: mode === 'ro',
  };
}

/**
 * Any other read-only export shows each connection the volume as it was when the connection opened.
 */
const isImmutable = ({ snapshot, atMs }: Granted, { sealed }: { readonly sealed: boolean }) =>
  snapshot !== undefined || (sealed && atMs === undefined);

function isOf(by: Granted, { attachment, butNonce }: ConnectionFilter): boolean {
  if (attachment === undefined) return true;
  return attachment === by.attachment && (butNonce === undefined || butNonce !== by.nonce);
}

/** The reader retries a release that fails. */
const releaseInBackground = (point: OpenPoint): void => void bestEffort(() => point.release());

function dirtyRun(run: { readonly bytes: number; readonly differs: boolean }): StatusRun {
  return { bytes: run.bytes, flags: run.differs ? dirtyFlag : 0 };
}
