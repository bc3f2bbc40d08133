/** A cluster member's router: calls a volume's holder, and moves volumes that are not in use. */
import { Counter, Failure, isFailure, type Metrics, unlessLate } from '#common';
import type { VolumeHead } from '../engine/head/head.ts';
import type { GroupBarrier } from '../engine/points/group-barrier.ts';
import { PausingBarrier } from '../engine/points/pausing-barrier.ts';
import type { ExportRequest, NbdAttachment, NbdRelay } from '../nbd/exports.ts';
import { findCurrentHead } from '../volumes/contents/content-row.ts';
import type { HeldVolume } from '../volumes/holder/held-volume.ts';
import type {
  ConnectionFilter,
  HolderCall,
  HolderCalls,
  Router,
} from '../volumes/holder/router.ts';
import type { RouterParts } from '../volumes/holder/sole-router.ts';
import { checkNotOpenElsewhere } from '../volumes/open-elsewhere.ts';
import { requireHead } from '../volumes/points.ts';
import type { OpenVolume } from '../volumes/service.ts';
import type { VolumesOfGateway } from '../volumes/volumes.ts';
import { Dispatcher, type GatewayPeers, moved } from './dispatcher.ts';
import { MemberWriters } from './member-writers.ts';
import { openRelay } from './nbd-relay.ts';
import { Takeovers } from './takeovers.ts';

/** Volume listings call every gateway, and must not wait long for a gateway that is down. */
const connectedMsMax = 1_000;

export class PeerRouter implements Router {
  readonly writers: MemberWriters;
  private readonly parts: RouterParts;
  private readonly peers: GatewayPeers;
  private readonly takeovers: Takeovers;
  private readonly dispatcher: Dispatcher;
  private readonly routes: Counter<'way'>;

  /** Replaces the gateway's router, also for the clients that are already connected. */
  static install(volumes: VolumesOfGateway, peers: GatewayPeers, metrics: Metrics): PeerRouter {
    const router = new PeerRouter(volumes, peers, metrics);
    volumes.router = router;
    for (const writer of volumes.nbdWriters) router.writers.adopt(writer);
    return router;
  }

  private constructor(volumes: VolumesOfGateway, peers: GatewayPeers, metrics: Metrics) {
    const { routerParts: parts, attachments } = volumes;
    this.parts = parts;
    this.peers = peers;
    this.routes = new Counter({
      name: 'pileus_volume_routes_total',
      help: 'Volumes that another gateway had open: relayed connections, handovers and takeovers',
      labelNames: ['way'],
      registers: [metrics],
    });
    this.takeovers = new Takeovers(parts.context, attachments, () =>
      this.routes.inc({ way: 'takeover' }),
    );
    this.dispatcher = new Dispatcher(parts, peers, this.takeovers);
    this.writers = new MemberWriters(parts, attachments);
  }

  atHolder<T>(known: VolumeHead, call: HolderCall<T>, whenDown?: HolderCall<T>): Promise<T> {
    const { local } = this.parts;
    return this.dispatcher.run<T>(known, {
      here: (head) => call(local, head),
      there: (head) => call(this.peers.callsOf(head.gateway), head),
      whenDown: whenDown && ((head) => whenDown(local, head)),
    });
  }

  open(known: VolumeHead): Promise<OpenVolume<HeldVolume>> {
    return this.dispatcher.run<OpenVolume<HeldVolume>>(known, {
      here: ({ id }) => this.parts.held.open(id),
      there: async (head) => {
        if (await this.handOver(head)) return moved;
        const message = 'The volume is in use on another gateway. Detach it first';
        throw new Failure('conflict', 'volume-in-use', message, {
          facts: { volumeId: head.id, gateway: head.gateway },
        });
      },
    });
  }

  checkRouted(head: VolumeHead): void {
    checkNotOpenElsewhere(head, this.parts.context.gateway);
  }

  opened(before: VolumeHead): Promise<void> {
    return this.takeovers.outwaitLease(before);
  }

  /** A reachable holder only closes the attachment's connections, sparing its other clients. */
  async fence(volume: string, attachment: string): Promise<void> {
    const { clock, settings } = this.parts.context;
    await this.atHolder(
      await this.headOf(volume),
      (holder) => holder.disconnect(volume, { attachment }),
      async (_local, head) => {
        // That guest is the only writer there, so the deleted attachment has nothing to fence.
        if ((await this.takeovers.writeBackGuest(head)) !== undefined) return;
        await this.takeovers.take(head);
        await clock.sleep(settings.leaseMs);
      },
    );
  }

  /** A gateway that misses the call notices at its next review (`member-writers.ts`). */
  async disconnect(volume: string, ended: ConnectionFilter): Promise<void> {
    await this.parts.local.disconnect(volume, ended);
    const notify = async (gateway: string) => {
      try {
        await this.peers.callsOf(gateway).disconnect(volume, ended);
      } catch (error) {
        if (!isFailure(error, 'unreachable')) throw error;
      }
    };
    await Promise.all(this.peers.others().map(notify));
  }

  /** The holder checks again when it deletes, in case it did not answer. */
  async connected(volumes: readonly string[]): Promise<readonly string[]> {
    const found = await this.atEveryGateway((one) => one.connected(volumes), connectedMsMax);
    return [...new Set(found.flatMap((ids) => ids ?? []))];
  }

  atEveryGateway<T>(
    call: (gateway: HolderCalls) => Promise<T>,
    limitMs: number,
  ): Promise<readonly (T | undefined)[]> {
    const { context, local } = this.parts;
    const query = async (gateway: string) => {
      try {
        return await call(this.peers.callsOf(gateway));
      } catch (error) {
        // The other gateway is down or stopping.
        if (!isFailure(error) || error.kind === 'bug') throw error;
        return undefined;
      }
    };
    const others = this.peers.others().map((one) => unlessLate(context.clock, limitMs, query(one)));
    return Promise.all([call(local), ...others]);
  }

  groupCut(count: number): GroupBarrier {
    return new PausingBarrier(count, this.parts.context.clock);
  }

  async routeNbd(
    volume: () => Promise<string | undefined>,
    request: ExportRequest,
    attachHere: () => Promise<NbdAttachment>,
  ): Promise<NbdAttachment | NbdRelay> {
    const id = await volume();
    if (id === undefined) return await attachHere();
    return await this.dispatcher.run<NbdAttachment | NbdRelay>(await this.headOf(id), {
      here: () => attachHere().catch(movedIfInUse),
      there: async (head) =>
        (await this.handOver(head)) ? moved : await this.relay(head, request).catch(movedIfInUse),
    });
  }

  close(): void {
    this.writers.close();
  }

  private async relay({ gateway }: VolumeHead, request: ExportRequest): Promise<NbdRelay> {
    const relay = await openRelay(await this.peers.connect(gateway), request);
    this.routes.inc({ way: 'relay' });
    return relay;
  }

  private async handOver(head: VolumeHead): Promise<boolean> {
    const isClosed = await this.peers.callsOf(head.gateway).handOver(head);
    if (isClosed) this.routes.inc({ way: 'handover' });
    return isClosed;
  }

  private async headOf(volume: string): Promise<VolumeHead> {
    return requireHead(await findCurrentHead(this.parts.context.tables, volume), volume);
  }
}

/** A client of a third gateway was faster. */
function movedIfInUse(error: unknown): typeof moved {
  if (isFailure(error) && error.code === 'volume-in-use') return moved;
  throw error;
}
