/** The volume service of one gateway. `service.ts` documents its methods. */

import { Failure } from '#common';
import { createEngine, type Engine } from '../engine/engine.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import { findHead, missingVolume } from '../engine/head/head-row.ts';
import { oldestInstantMs } from '../engine/points/instant.ts';
import { missingSnapshot } from '../engine/points/pin-rows.ts';
import { VolumeThreads } from '../threads/volume-threads.ts';
import { Attachments } from './attachments.ts';
import { Attempts } from './attempts.ts';
import { backUp } from './backups/backup.ts';
import { type BackupSource, isChangedSince } from './backups/backup-source.ts';
import type { BackupRecord, BackupRequest, RestoreRequest } from './backups/backup-types.ts';
import { ContentHeads } from './contents/content-heads.ts';
import { currentContent, findCurrentHead, volumeIdOf } from './contents/content-row.ts';
import { Replacements } from './contents/replacements.ts';
import { Expiry } from './expiry.ts';
import { exposeVolumes } from './gauges.ts';
import { Connections, connectedFailure, sparesClients } from './holder/connections.ts';
import type { NbdWriter } from './holder/held-volume.ts';
import { type HeldVolume, isMovable } from './holder/held-volume.ts';
import { type Detached, holderCalls } from './holder/holder-calls.ts';
import { deleteHolding } from './holder/holding-row.ts';
import { Holdings } from './holder/holdings.ts';
import { type ReportVolumes, volumeReports } from './holder/reports.ts';
import type { HolderCall, Router } from './holder/router.ts';
import { Seats } from './holder/seats.ts';
import { type RouterParts, soleRouter } from './holder/sole-router.ts';
import { Traffic } from './holder/traffic.ts';
import { usageOf } from './holder/usage.ts';
import { findByName, type IndexPage, pageIndex, settleIndex } from './index-rows.ts';
import { LostLogs } from './lost-logs.ts';
import { checkVolumeRequest, type NewContent, sectorAlignedSize } from './new-volume.ts';
import type { OpenVolumes } from './open-volumes.ts';
import { type PointName, PointReader, type ReadOptions } from './point-reader.ts';
import { checkReady, Points, requireHead } from './points.ts';
import type {
  Attachment,
  AttachmentCredentials,
  AttachRequest,
  ChangeVolume,
  CreateSnapshot,
  CreateVolume,
  DeleteVolume,
  OpenPoint,
  OpenVolume,
  VolumeInfo,
  VolumeService,
  VolumeUsage,
} from './service.ts';
import type { SnapshotInfo } from './snapshot-types.ts';
import { Snapshots } from './snapshots.ts';
import { releaseStaleLogs } from './stale-logs.ts';
import { findUnclosedVolumes, UnclosedVolumes } from './unclosed-volumes.ts';
import { revertUndoably } from './undoable-revert.ts';
import { infoOf, snapshotOf } from './views.ts';
import { VolumeCreator } from './volume-creator.ts';
import type { VolumesOptions } from './volumes-options.ts';

export type { VolumesOptions };
export type Volumes = VolumeService;

export async function createVolumes(options: VolumesOptions): Promise<VolumesOfGateway> {
  const engine = await createEngine({ ...options, thread: options.workers?.threads });
  await releaseStaleLogs(engine.context);
  const volumes = new VolumesOfGateway(options, engine);
  await volumes.reader.releaseLeftovers();
  return volumes;
}

/** Public methods take volume IDs. Lower layers use content IDs (`contents/content-row.ts`). */
export class VolumesOfGateway implements Volumes {
  readonly attachments: Attachments;
  readonly connections = new Connections();
  readonly nbdWriters = new Set<NbdWriter>();
  readonly connected = (ids: readonly string[]) => this.router.connected(ids);
  readonly holding = (id: string) => this.holdings.get(id);
  readonly take: Volumes['take'] = (request) => this.holdings.take(request);
  readonly giveBack: Volumes['giveBack'] = (...call) => this.holdings.giveBack(...call);
  readonly writers = (id: string) => this.holdings.writers(id);
  readonly releaseWriters = (id: string) => this.holdings.releaseUnconnected(id);
  readonly routerParts: RouterParts;
  readonly report: ReportVolumes;
  readonly reader: PointReader;
  readonly expiry: Expiry;
  readonly lostWrites: Engine['lostWrites'];
  readonly lostLogs: LostLogs;
  readonly threads: VolumeThreads | undefined;
  /** Replaced when this machine becomes a cluster member. */
  router: Router;
  /** Precedes each snapshot or clone of a volume's present state, for a writer with a cache. */
  beforeCopy: ((id: string) => Promise<void>) | undefined;
  readonly options: VolumesOptions;
  private readonly engine: Engine;
  private readonly holdings: Holdings;
  private readonly held: OpenVolumes;
  private readonly left: UnclosedVolumes;
  private readonly points: Points;
  private readonly snapshots: Snapshots;
  private readonly heads: ContentHeads;
  private readonly creator: VolumeCreator;
  private readonly replacements: Replacements;
  /** The listeners that close an attachment's connections. */
  private readonly detached = new Set<Detached>();

  constructor(options: VolumesOptions, engine: Engine) {
    this.options = options;
    this.engine = engine;
    this.lostWrites = engine.lostWrites;
    const { clock, settings, log, tables, random } = options;
    const { context } = engine;
    const secret = options.secret ?? random.bytes(32);
    this.attachments = new Attachments({ tables, clock, random, secret });
    this.lostLogs = new LostLogs(context, this.attachments, options.hasLogGap);
    this.left = new UnclosedVolumes({ clock, settings, log, open: (id) => this.openNow(id) });
    this.held = this.left.held;
    this.threads = options.workers && new VolumeThreads(options.workers, { ...options, engine });
    const router = () => this.router;
    this.points = new Points({
      router,
      context,
      open: this.held,
      ended: async ({ hold }) => {
        if (hold !== undefined) await options.holds?.release(hold);
      },
    });
    const { held, points } = this;
    this.reader = new PointReader(context, points, random);
    this.expiry = new Expiry(points, { context, router, open: held });
    this.snapshots = new Snapshots({ context, router, points, random });
    this.heads = new ContentHeads(options, { held, reader: this.reader, router });
    this.holdings = new Holdings(context, this.attachments, router);
    const [traffic, seats] = [new Traffic(clock), new Seats(context)];
    const parts = { context, held, points, heads: this.heads, traffic, seats };
    const local = holderCalls({
      ...parts,
      delete: (head, how) =>
        sparesClients(how)
          ? this.connections.whileUnconnected(volumeIdOf(head), () => this.deleteHere(head, how))
          : this.deleteHere(head, how),
      connected: async (ids) => this.connections.among(ids),
      disconnect: async (id, ended) => {
        for (const listener of this.detached) listener(id, ended);
        await this.threads?.disconnected();
      },
    });
    this.routerParts = { ...parts, local };
    this.router = soleRouter(this.routerParts, this.threads !== undefined);
    this.report = volumeReports(context, router);
    const attempts = new Attempts(options, this.points);
    const onLeft = (id: string) => this.left.closeLater(id);
    const open = (head: VolumeHead, at: PointName) => this.openPoint(head, at);
    const flush = (id: string) => this.beforeCopy?.(id);
    this.creator = new VolumeCreator({ options, engine, points, attempts, open, onLeft, flush });
    this.replacements = new Replacements({
      tables,
      points: this.points,
      held: this.held,
      disconnect: (id) => this.reconnect(id),
      checkUnused: (head) => this.router.atHolder(head, (holder) => holder.checkUnused(head)),
      isChangedSince: (head, snapshot) => isChangedSince(this.sourceOf(head), snapshot),
    });
    exposeVolumes(options.metrics, {
      cache: this.threads?.cache ?? context.cache,
      open: this.held,
    });
  }

  async create(request: CreateVolume): Promise<VolumeInfo> {
    return await this.make(request, (content) => this.creator.create({ ...request, ...content }));
  }

  private async make(
    { id, replace }: Pick<CreateVolume, 'id' | 'replace'>,
    build: (content: Pick<NewContent, 'id' | 'contentOf'>) => Promise<VolumeHead>,
  ): Promise<VolumeInfo> {
    if (replace !== undefined)
      return this.infoOf(await this.replacements.replace(id, replace, build));
    // A late retry of the creation may find that the first content was replaced.
    const present = id === undefined ? undefined : await findCurrentHead(this.options.tables, id);
    return this.infoOf(present?.contentOf === undefined ? await build({}) : present);
  }

  settleReplacement(volume: string, replacement: string, keep: 'new' | 'old'): Promise<void> {
    return this.replacements.settle(volume, replacement, keep);
  }

  /** The head of the volume's current content. */
  private async head(id: string): Promise<VolumeHead> {
    return requireHead(await findCurrentHead(this.options.tables, id), id);
  }

  private async atHolder<T>(id: string, call: HolderCall<T>): Promise<T> {
    return await this.router.atHolder(await this.head(id), call);
  }

  private infoOf(head: VolumeHead): VolumeInfo {
    const holder = this.options.findMember?.(head.gateway);
    return { ...infoOf(head), ...(holder && { holder }) };
  }

  private contentOf(id: string): Promise<string> {
    return currentContent(this.options.tables, id);
  }

  async get(id: string): Promise<VolumeInfo> {
    const head = await this.head(id);
    const oldestMs = oldestInstantMs(head, this.options.clock.earliestUs() / 1000);
    return { ...this.infoOf(head), ...(oldestMs === undefined ? {} : { oldestMs }) };
  }

  async find(project: string, idOrName: string): Promise<VolumeInfo | undefined> {
    const { tables } = this.options;
    const direct = await findCurrentHead(tables, idOrName);
    if (direct?.project === project && direct.state !== 'gone') return this.infoOf(direct);
    const id = (await findByName(tables, project, idOrName))?.id;
    const named = id === undefined ? undefined : await findCurrentHead(tables, id);
    return named === undefined ? undefined : this.infoOf(named);
  }

  list(
    project: string,
    page: { readonly marker?: string; readonly limit?: number } = {},
  ): Promise<IndexPage> {
    return pageIndex(this.options.tables, project, page.marker, page.limit);
  }

  async delete(id: string, options: DeleteVolume = {}): Promise<void> {
    const { tables } = this.options;
    const head = await findCurrentHead(tables, id);
    if (head === undefined || head.state === 'gone') {
      // An interrupted deletion, or a replacement without a first content, may have left rows.
      await this.replacements.deleteSpares(id);
      if (head !== undefined) await this.points.purge(head).then(() => settleIndex(tables, head));
      await this.replacements.forget(id);
      throw missingVolume(id);
    }
    // Writers are at the holder, which checks again. Readers may be at any gateway.
    if (sparesClients(options) && (await this.connected([id])).length > 0)
      throw connectedFailure(id);
    // Deleting fences an unreachable holder by itself. A guest there still counts as a user.
    const call: HolderCall<void> = (holder, now) => holder.delete(now, options);
    const mayFence = options.force === true || head.writeBack === undefined;
    await this.router.atHolder(head, call, mayFence ? call : undefined);
  }

  private async deleteHere(head: VolumeHead, options: DeleteVolume): Promise<void> {
    const { tables } = this.options;
    const id = volumeIdOf(head);
    if (options.force !== true) this.held.checkUnused(head.id);
    // With `cascade`, the purge deletes the snapshots.
    const [snapshot] = options.cascade === true ? [] : await this.points.lastingSnapshots(head.id);
    if (snapshot !== undefined) {
      const message = 'The volume has snapshots. Delete them first';
      throw new Failure('conflict', 'snapshot-in-use', message, {
        facts: { volumeId: id, snapshot: snapshot.id },
      });
    }
    await this.heads.markDeleting(head, (present) => {
      // Another gateway may have opened the volume for a client meanwhile, and must decide then.
      if (sparesClients(options) && present.epoch !== head.epoch) this.router.checkRouted(present);
    });
    for (const attachment of await this.attachments.list(id)) await this.detach(id, attachment.id);
    await this.routerParts.seats.settled([id]);
    await deleteHolding(tables, id);
    await this.replacements.deleteSpares(id);
    await this.held.end(head.id, 'unwanted');
    await this.points.purge(head);
    await settleIndex(tables, head);
    await this.replacements.forget(id);
  }

  async extend(id: string, requestedBytes: number): Promise<VolumeInfo> {
    const sizeBytes = sectorAlignedSize(requestedBytes);
    const head = await this.atHolder(id, (holder, now) => holder.extend(now, sizeBytes));
    await settleIndex(this.options.tables, head);
    return this.infoOf(head);
  }

  async change(id: string, change: ChangeVolume): Promise<VolumeInfo> {
    checkVolumeRequest(change);
    const before = await this.head(id);
    const head = await this.router.atHolder(before, (holder, now) => holder.change(now, change));
    await settleIndex(this.options.tables, head);
    if (head.project !== before.project) await settleIndex(this.options.tables, before);
    if (change.retentionS !== undefined) await this.expiry.noteHead(head);
    return this.infoOf(head);
  }

  async rekey(id: string, keyId: string): Promise<VolumeInfo> {
    return this.infoOf(await this.atHolder(id, (holder, now) => holder.rekey(now, keyId)));
  }

  /** Closes the volumes that the previous process left open, so other gateways can open them. */
  async closeLeft(): Promise<void> {
    await this.left.closeAll(await findUnclosedVolumes(this.engine.context, this.lostLogs));
  }

  /** For a content that a lost data folder may have had open. */
  async closeIfLeft(contentId: string): Promise<void> {
    if ((await findHead(this.options.tables, contentId))?.gateway === this.options.gateway)
      await this.left.close(contentId);
  }

  async usage(id: string): Promise<VolumeUsage> {
    const { points, reader, router, engine } = this;
    return await usageOf(await this.head(id), { points, reader, router, context: engine.context });
  }

  async snapshot(id: string, request: CreateSnapshot): Promise<SnapshotInfo> {
    if (request.atMs === undefined) await this.beforeCopy?.(id);
    return await this.snapshots.take(await this.head(id), request);
  }

  async snapshotTogether(...[request, options]: Parameters<Volumes['snapshotTogether']>) {
    await Promise.all(request.keys().map((id) => this.beforeCopy?.(id)));
    return await this.snapshots.takeTogether(request, (id) => this.head(id), options);
  }

  async findSnapshot(volume: string, snapshot: string): Promise<SnapshotInfo | undefined> {
    const pin = await this.points.findSnapshot(await this.contentOf(volume), snapshot);
    return pin === undefined ? undefined : snapshotOf(volume, pin);
  }

  async listSnapshots(volume: string): Promise<readonly SnapshotInfo[]> {
    return (await this.points.snapshots(await this.contentOf(volume)))
      .sort((a, b) => a.createdUs - b.createdUs)
      .map((pin) => snapshotOf(volume, pin));
  }

  async deleteSnapshot(volume: string, snapshot: string): Promise<void> {
    await this.points.hide(await this.contentOf(volume), snapshot);
  }

  async revert(...[volume, to, id, undo]: Parameters<Volumes['revert']>): Promise<VolumeInfo> {
    const before = await this.head(volume);
    const parts = { ...this.routerParts, points: this.points, router: this.router };
    const head = await (id === undefined || undo === undefined
      ? this.router.atHolder(before, (holder) => holder.revert(before, to, id))
      : revertUndoably(parts, before, { id, to, undo }));
    await this.expiry.noteHead(head);
    return this.infoOf(head);
  }

  async open(id: string): Promise<OpenVolume> {
    const { volume, release } = await this.hold(id);
    try {
      return { volume: isMovable(volume) ? await volume.recall() : volume, release };
    } catch (error) {
      release();
      throw error;
    }
  }

  /** Like `open`, but leaves the volume in its thread. */
  async hold(id: string): Promise<OpenVolume<HeldVolume>> {
    for (;;) {
      const head = await this.head(id);
      const opened = await this.router.open(head);
      try {
        if ((await this.contentOf(id)) === head.id) return opened;
      } catch (error) {
        opened.release();
        throw error;
      }
      // The content was replaced meanwhile, so writes to it would be lost.
      opened.release();
    }
  }

  private async openNow(id: string): Promise<HeldVolume> {
    let before = await this.heads.get(id);
    checkReady(before);
    const mayOpen = (head: VolumeHead) => {
      this.router.checkRouted(head);
      this.left.check(head, this.options.gateway);
      before = head;
    };
    const volume = await this.lostLogs.during(before, (onLostWrites) =>
      this.engine.open(id, mayOpen, { onLostWrites }),
    );
    await this.router.opened(before);
    // Not awaited: `endLeft` needs the open volume, which is available only after this method
    // returns.
    void this.points.endLeft(id, volume.leftPins);
    return this.threads?.adopt(volume, () => this.held.clientsOf(id)) ?? volume;
  }

  async openReadOnly(id: string, at?: PointName, options?: ReadOptions): Promise<OpenPoint> {
    return await this.openPoint(await this.head(id), at, options);
  }

  private async openPoint(
    head: VolumeHead,
    at: PointName,
    options?: ReadOptions,
  ): Promise<OpenPoint> {
    checkReady(head);
    if (at !== undefined && 'snapshot' in at) {
      const pin = await this.points.findSnapshot(head.id, at.snapshot);
      if (pin === undefined) throw missingSnapshot(volumeIdOf(head), at.snapshot);
    }
    return await this.reader.open(head, at, options);
  }

  async attach(request: AttachRequest): Promise<AttachmentCredentials> {
    const head = await this.head(request.volume);
    checkReady(head);
    const mode = head.sealed === true ? 'ro' : (request.mode ?? 'rw');
    const credentials = await this.attachments.attach({ ...request, mode });
    // A concurrent deletion may have missed the attachment. A failed read revokes nothing, since
    // the attachment may be older than this request, and in use.
    const after = await findCurrentHead(this.options.tables, request.volume);
    if (after?.state !== 'ready') await this.attachments.revoke(request.volume, credentials.id);
    checkReady(requireHead(after, request.volume));
    return credentials;
  }

  credentials(volume: string, attachment: string): Promise<AttachmentCredentials> {
    return this.attachments.credentials(volume, attachment);
  }

  listAttachments(volume: string): Promise<readonly Attachment[]> {
    return this.attachments.list(volume);
  }

  async detach(
    volume: string,
    attachment: string,
    options: { readonly force?: boolean } = {},
  ): Promise<void> {
    await this.attachments.revoke(volume, attachment);
    await this.router.disconnect(volume, { attachment });
    if (options.force === true) await this.router.fence(volume, attachment);
    await this.holdings.forget(volume, attachment);
  }

  offerAttachment(volume: string, attachment: string): Promise<AttachmentCredentials> {
    return this.attachments.offer(volume, attachment);
  }

  async settleAttachment(
    volume: string,
    attachment: string,
    keep: 'next' | 'present',
  ): Promise<void> {
    // Always disconnect, since an earlier call may have failed after it wrote the row.
    const butNonce = await this.attachments.settle(volume, attachment, keep);
    await this.router.disconnect(volume, { attachment, butNonce });
  }

  reconnect(id: string, attachment?: string): Promise<void> {
    return this.router.disconnect(id, attachment === undefined ? {} : { attachment });
  }

  /** Returns a function that removes the listener. */
  onDetach(listener: Detached): () => void {
    this.detached.add(listener);
    return () => this.detached.delete(listener);
  }

  async backup(request: BackupRequest): Promise<BackupRecord> {
    return await backUp(await this.backupSource(request.volume), request, this.options.random);
  }

  async backupSource(id: string): Promise<BackupSource> {
    return this.sourceOf(await this.head(id));
  }

  private sourceOf(head: VolumeHead): BackupSource {
    const open = async (snapshot: string | undefined) =>
      this.openPoint(
        await this.heads.get(head.id),
        snapshot === undefined ? undefined : { snapshot },
      );
    return { context: this.engine.context, head, open };
  }

  async restore(request: RestoreRequest): Promise<VolumeInfo> {
    return await this.make(request, (content) => this.creator.restore({ ...request, ...content }));
  }

  async close(): Promise<void> {
    this.left.stop();
    this.reader.stop();
    try {
      await this.held.close();
    } finally {
      await this.threads?.close();
      await this.engine.close();
    }
  }
}
