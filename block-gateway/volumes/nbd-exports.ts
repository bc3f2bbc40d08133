/**
 * Maps NBD export names to volumes and authorizes clients:
 *   - A network client presents an attachment's secret or pre-shared key, which is valid only for that volume.
 *   - The operator's unix socket accepts a volume ID, `VOLUME@SNAPSHOT`, or a retained time such as `VOLUME@2026-11-28T08:00:00Z`.
 *   - A compute host's socket accepts the secrets of attachments whose guests run on that host.
 * A forbidden export is indistinguishable from a missing one.
 */
import { Failure, isFailure } from '#common';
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
import { dirtyBitmapPrefix, dirtyFlag } from '../nbd/protocol.ts';
import { missingVolume } from '../volume/head/head-row.ts';
import type { ReadOnlyVolume } from '../volume/reading/read-only-volume.ts';
import type { Held } from './attachments.ts';
import type { Ended } from './holder/holder-calls.ts';
import type { NbdWriter } from './holder/router.ts';
import { LimitedDevice } from './limited-device.ts';
import type { OpenPoint } from './service.ts';
import type { VolumesOfGateway } from './volumes.ts';

export interface VolumeExportsOptions {
  /** Clients of the network may open volumes by their ids. */
  readonly openExports?: boolean;
  /** Which volumes clients of the unix socket may list; undefined for none. */
  readonly listProject?: () => Promise<string | undefined>;
  /** Whether this attachment is of a guest at this compute host; no host reaches anything where this is not said. */
  readonly isAt?: (
    host: string,
    of: { readonly volume: string; readonly attachment: string },
  ) => Promise<boolean>;
  /** Clients wait for this. */
  readonly ready?: Promise<void> | undefined;
  /** Whether the secret suffices for guests on this machine, so that their disks do not depend on `isAt`. */
  readonly trustsLocalGuests?: () => boolean;
}

/** What a name stands for to the client who says it. */
interface Granted {
  readonly volume: string;
  readonly snapshot?: string;
  readonly atMs?: number;
  readonly attachment?: string;
  readonly nonce?: string;
  readonly readOnly: boolean;
}

type Opened = NbdAttachment & { readonly writer?: NbdWriter };

const contextsMax = 64;
/** No id of a snapshot has a colon in it. */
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
  /** The connections of each volume, and by what they came. */
  private readonly cuts = new Map<string, Map<() => void, Granted>>();

  constructor(volumes: VolumesOfGateway, options: VolumeExportsOptions) {
    this.volumes = volumes;
    this.options = options;
    volumes.onDetach((volume, ended) => {
      for (const [cut, by] of this.cuts.get(volume) ?? []) if (isOf(by, ended)) cut();
    });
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
      return { sizeBytes: one?.sizeBytes ?? info.sizeBytes, readOnly, contexts };
    } catch (error) {
      if (isFailure(error, 'missing')) return undefined;
      // Nobody remembers that instant.
      if (isFailure(error, 'conflict') && atMs !== undefined) return undefined;
      throw error;
    }
  }

  /** How large it was then is known when it is opened. */
  private async past(granted: Granted): Promise<NbdExportInfo> {
    const { device, release } = await this.openPoint(granted);
    const { sizeBytes } = device;
    release();
    return { sizeBytes, readOnly: true, contexts: [] };
  }

  async attach(name: string, options: AttachOptions): Promise<NbdAttachment> {
    const granted = await this.grant(name, options.client);
    if (granted === undefined) throw missingVolume(name.slice(0, 36));
    const info = await this.volumes.get(granted.volume);
    const opened: Opened =
      granted.readOnly || info.sealed || info.mirror === true
        ? await this.openPoint(granted)
        : await this.openVolume(granted, options);
    if (options.client.host !== undefined) this.replace(granted);
    let uncount = () => {};
    // A connection that was cut no longer counts, although its requests may still be ending.
    const forget = this.remember(granted, () => {
      uncount();
      options.cut();
    });
    const release = () => {
      uncount();
      forget();
      opened.release();
    };
    try {
      if (options.client.host === undefined) uncount = this.volumes.connections.add(granted.volume);
      if (opened.writer !== undefined) {
        this.volumes.nbdWriters.add(opened.writer);
        await this.volumes.router.writers.admit(opened.writer);
      }
      // What was granted may have ended before this connection was there to be cut.
      if (
        (await this.grant(name, options.client)) === undefined ||
        opened.writer?.volume.head.mirror
      )
        throw missingVolume(name.slice(0, 36));
    } catch (error) {
      release();
      throw error;
    }
    return { ...opened, release };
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
    if (host === undefined) return await this.grantAnyone(name, client);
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

  private async grantAnyone(name: string, client: NbdClient): Promise<Granted | undefined> {
    const { attachments } = this.volumes;
    if (client.identity !== undefined) {
      const known = await attachments.identified(client.identity);
      if (known === undefined) return undefined;
      const own =
        name === '' || name === known.volume || name.startsWith(`${known.volume}.${known.id}.`);
      return own ? grantOf(known) : undefined;
    }
    const known = await attachments.authenticate(name);
    if (known !== undefined) return grantOf(known);
    if (!client.local && this.options.openExports !== true) return undefined;
    const [volume = '', point] = name.split('@');
    if (point === undefined) return { volume, readOnly: false };
    if (!instant.test(point)) return { volume, snapshot: point, readOnly: true };
    const atMs = Date.parse(point);
    return Number.isNaN(atMs) ? undefined : { volume, atMs, readOnly: true };
  }

  private async openVolume(
    granted: Granted,
    { client, contexts, cut }: AttachOptions,
  ): Promise<Opened> {
    const { volume: id, attachment, nonce } = granted;
    const { volume, release } = await this.volumes.open(id);
    const points = new Map<string, OpenPoint>();
    const ending = new AbortController();
    const credential = attachment === undefined ? undefined : `${attachment}.${nonce}`;
    const writer: NbdWriter = { volume, client, credential, cut, gone: ending.signal };
    const end = () => {
      this.volumes.nbdWriters.delete(writer);
      ending.abort(new Failure('closed', 'nbd-gone', 'The NBD client disconnected'));
      release();
      for (const point of points.values()) void letGo(point);
    };
    try {
      for (const context of contexts) {
        const snapshot = context.slice(dirtyBitmapPrefix.length);
        points.set(context, await this.volumes.openReadOnly(id, { snapshot }));
      }
    } catch (error) {
      end();
      throw error;
    }
    const policy = () => this.volumes.router.writers;
    const { writeThrough } = this.volumes.routerParts.context.settings;
    return {
      writer,
      isWriteThrough: () =>
        writeThrough === 'auto' ? policy().outlivesGateway(writer) : writeThrough === 'always',
      device: new LimitedDevice(writer, policy),
      readOnly: false,
      status: (context, offset, length, runsMax) => {
        const point = points.get(context);
        if (point === undefined) throw missingVolume(context);
        return volume.changedSince(point.volume, { offset, length, runsMax }).map(dirtyRun);
      },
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
      release: () => void letGo(point),
    };
  }

  /**
   * A hypervisor has one connection for a disk. When it comes again the one before is over, whether or not its end was noticed here: nothing tells of
   * a broken network, and a socket that is not read, because too many requests wait, tells of nothing.
   */
  private replace({ volume, attachment, nonce }: Granted): void {
    for (const [cut, by] of this.cuts.get(volume) ?? [])
      if (by.attachment === attachment && by.nonce === nonce) cut();
  }

  private remember(granted: Granted, cut: () => void): () => void {
    const { volume } = granted;
    const known = this.cuts.get(volume) ?? new Map<() => void, Granted>();
    this.cuts.set(volume, known.set(cut, granted));
    return () => {
      known.delete(cut);
      if (known.size === 0 && this.cuts.get(volume) === known) this.cuts.delete(volume);
    };
  }
}

function grantOf({ volume, id, nonce, mode }: Held): Granted {
  return { volume, attachment: id, nonce, readOnly: mode === 'ro' };
}

/** Whether a connection that came by this is one of those that end. */
function isOf(by: Granted, { attachment, butNonce }: Ended): boolean {
  if (attachment === undefined) return true;
  return attachment === by.attachment && (butNonce === undefined || butNonce !== by.nonce);
}

function dirtyRun(run: { readonly bytes: number; readonly differs: boolean }): StatusRun {
  return { bytes: run.bytes, flags: run.differs ? dirtyFlag : 0 };
}

/** A pin that can't be let go of now goes at the next start of this gateway. */
async function letGo(point: { readonly volume: ReadOnlyVolume; release(): Promise<void> }) {
  try {
    await point.release();
  } catch (error) {
    if (!isFailure(error) || error.kind === 'bug') throw error;
  }
}
