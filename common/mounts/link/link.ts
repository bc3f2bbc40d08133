/**
 * Carries NBD requests to an export until each has an answer:
 *   1. It connects to the first gateway that opens the export, and sends what the `Outbox` has. The
 *      volume's holder drops what an abandoned connection still delivers.
 *   2. A request that finds the cloud full is sent again after a pause.
 *   3. A silent connection is abandoned if its gateway no longer greets, or after a long time.
 *   4. If gateways deny the export and none opens it, several times in a row, the export counts as
 *      revoked. All requests fail from then on, because another host may have written the volume
 *      since.
 *   5. Requests also fail once a write or flush is forbidden, since the host's caches are then
 *      stale.
 */
import type { Clock } from '../../clock.ts';
import { isFailure } from '../../failure.ts';
import { command, errorNumber, simpleReplyMagic } from '../../nbd/protocol.ts';
import { requestHeader } from '../../nbd/request-header.ts';
import { type Net, renderAddress } from '../../net.ts';
import { type ExportAddress, gatewaysOf } from '../export-address.ts';
import {
  disconnect,
  type GatewayConnection,
  isAnswering,
  openExport,
} from './gateway-connection.ts';
import { type Entry, type LinkRequest, Outbox } from './outbox.ts';
import { broken } from './peer.ts';

export interface LinkStatus {
  readonly condition: 'connected' | 'full' | 'unreachable' | 'revoked' | 'outdated';
  /** The gateway while it is connected, and otherwise what each gateway answered. */
  readonly detail: string;
  /** The volume's size at the last connection. 0 before the first connection. */
  readonly sizeBytes: number;
  /**
   * The link may have the only copy of a write: with write-back, until it has closed and flushed.
   */
  readonly keepsWrites?: boolean;
}

/** All requests fail, for good. */
export const hasFailed = (status: LinkStatus | undefined): boolean =>
  status?.condition === 'revoked' || status?.condition === 'outdated';

export interface LinkParts {
  readonly net: Net;
  readonly clock: Clock;
  /** Read before each attempt, since the addresses may change. */
  source(): ExportAddress;
  onStatus(status: LinkStatus): void;
  /** Asks for write-back, which a gateway grants to a volume's only possible writer. */
  readonly canResend: boolean;
}

type Outcome = 'connected' | 'outdated' | 'denied' | 'unreachable';

const greetingMs = 5_000;
/** A failure of the first attempt is final, so a slow gateway gets more time. */
const firstGreetingMs = 30_000;
const pauseMs = 1_000;
/** Keeps a gateway that closes each connection at once from being flooded. */
const returnMs = 50;
const silenceMs = 5_000;
const silenceMsMax = 120_000;
const denialsMax = 3;
const readOnlyFlag = 2;

export class Link {
  /** The export's transmission flags. */
  flags = 0;
  status: LinkStatus = { condition: 'unreachable', detail: '', sizeBytes: 0 };
  private readonly parts: LinkParts;
  private readonly outbox = new Outbox();
  private readonly refused = new Set<Entry>();
  private connection: GatewayConnection | undefined;
  private gateway = '';
  /** The last gateway's IP address, for when names no longer resolve. */
  private resolved: string[] = [];
  /** The gateway that stayed silent. It is tried last. */
  private suspect = '';
  private isClosed = false;

  constructor(parts: LinkParts) {
    this.parts = parts;
  }

  /** Tries each gateway once. If that fails, `status` says why. */
  async open(): Promise<boolean> {
    const outcome = await this.connect(firstGreetingMs);
    if (outcome === 'denied') this.report({ condition: 'revoked' });
    if (outcome === 'outdated') this.report({ condition: 'outdated' });
    return this.connection !== undefined;
  }

  /** Follows `open`. Resolves when the link is closed, or has failed. */
  async run(): Promise<void> {
    for (let denials = 0; !hasFailed(this.status);) {
      if (this.connection !== undefined) await this.serve(this.connection);
      if (hasFailed(this.status)) break;
      await this.parts.clock.sleep(this.status.condition === 'unreachable' ? pauseMs : returnMs);
      if (this.hasEnded) return;
      const outcome = await this.connect(greetingMs);
      denials = outcome === 'denied' ? denials + 1 : 0;
      if (denials === denialsMax) this.report({ condition: 'revoked' });
      if (outcome === 'outdated') this.report({ condition: 'outdated' });
    }
    this.outbox.failAll(errorNumber.io);
  }

  submit(request: LinkRequest): void {
    if (hasFailed(this.status)) request.answer(errorNumber.io);
    else this.outbox.submit(request);
  }

  /** NBD tells an export's size only to a new connection. */
  reconnect(): void {
    this.connection?.peer.cut('reconnecting');
  }

  /** The link ends once it has flushed the changes that it keeps. */
  close(): void {
    this.isClosed = true;
    this.continueClosing();
  }

  private get hasEnded(): boolean {
    return this.isClosed && this.outbox.keptBytes === 0;
  }

  private continueClosing(): void {
    if (!this.isClosed) return;
    this.outbox.flush();
    if (!this.hasEnded) return;
    this.report({ keepsWrites: false });
    if (this.connection !== undefined) disconnect(this.connection);
  }

  private async connect(greetingMs: number): Promise<Outcome> {
    const { net, clock, canResend } = this.parts;
    const source = this.parts.source();
    const gateways = [...new Set([...gatewaysOf(source), ...this.resolved])];
    gateways.sort((one, other) => Number(one === this.suspect) - Number(other === this.suspect));
    const causes: string[] = [];
    let isDenied = false;
    for (const gateway of gateways)
      try {
        const connection = await openExport(
          source,
          { net, clock, gateway, greetingMs },
          { canResend },
        );
        if (!(await this.isCurrent(connection))) return 'outdated';
        this.adopt(gateway, connection);
        return 'connected';
      } catch (error) {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        isDenied ||= error.kind === 'denied';
        causes.push(`${gateway}: ${error.message}`);
      }
    this.report({ condition: 'unreachable', detail: causes.join('; ') });
    return isDenied ? 'denied' : 'unreachable';
  }

  /**
   * A gateway refuses the flush of a fenced export. Closes the connection unless the export is
   * current.
   */
  private async isCurrent({ peer, flags }: GatewayConnection): Promise<boolean> {
    if ((flags & readOnlyFlag) !== 0) return true;
    const deadline = this.parts.clock.after(silenceMsMax, () => peer.cut('it does not answer'));
    let isCurrent = false;
    try {
      peer.send(requestHeader({ type: command.flush }));
      const reply = await peer.take(16);
      if (reply.readUInt32BE(0) !== simpleReplyMagic) throw broken('its reply is malformed');
      isCurrent = reply.readUInt32BE(4) !== errorNumber.notPermitted;
      return isCurrent;
    } finally {
      deadline.cancel();
      if (!isCurrent) peer.socket.destroy();
    }
  }

  private adopt(gateway: string, connection: GatewayConnection): void {
    const { peer, sizeBytes, flags, isWriteBack } = connection;
    const { remoteAddress: host, remotePort: port } = peer.socket;
    if (host !== undefined && port !== undefined) this.resolved = [renderAddress({ host, port })];
    this.connection = connection;
    this.gateway = gateway;
    this.flags = flags;
    this.suspect = '';
    this.refused.clear();
    this.outbox.connect({ isWriteBack, send: ({ header, data }) => peer.send(header, ...data) });
    const keepsWrites = isWriteBack || this.outbox.keptBytes > 0;
    this.report({ condition: 'connected', detail: gateway, sizeBytes, keepsWrites });
    this.continueClosing();
  }

  private async serve(connection: GatewayConnection): Promise<void> {
    const stopWatching = this.watch(connection);
    try {
      for (;;) await this.receive(connection);
    } catch (error) {
      if (!isFailure(error, 'unreachable')) throw error;
    } finally {
      stopWatching();
      connection.peer.socket.destroy();
      this.connection = undefined;
      this.outbox.disconnect();
    }
  }

  private async receive({ peer, sizeBytes }: GatewayConnection): Promise<void> {
    const reply = await peer.take(16);
    const error = reply.readUInt32BE(4);
    const entry = this.outbox.find(reply.readUInt32BE(12));
    if (reply.readUInt32BE(0) !== simpleReplyMagic || entry === undefined)
      throw broken('its reply is malformed');
    if (error === errorNumber.shutdown) throw broken('it is stopping');
    if (error === errorNumber.notPermitted && (this.flags & readOnlyFlag) === 0) {
      this.report({ condition: 'outdated' });
      throw broken('another client writes the volume');
    }
    const { request, type, offset, length, purpose } = entry;
    // A write beyond the end gets the same error as a write to a full cloud.
    if (error === errorNumber.noSpace && offset + length <= sizeBytes) {
      this.refused.add(entry);
      this.report({ condition: 'full' });
      this.parts.clock.after(pauseMs, () => peer.send(request.header, ...request.data));
      return;
    }
    // No client waits for the outbox's own requests, so an error would lose writes unnoticed.
    if (error !== 0 && purpose !== undefined) {
      const cause = `it could not store unflushed writes (error ${error})`;
      this.report({ condition: 'unreachable', detail: `${this.gateway}: ${cause}` });
      throw broken(cause);
    }
    const data = error === 0 && type === command.read ? await peer.takePieces(length) : undefined;
    if (this.refused.delete(entry) && this.refused.size === 0)
      this.report({ condition: 'connected' });
    this.outbox.complete(entry, error, data);
    this.continueClosing();
  }

  /** TCP would take a quarter of an hour to notice a machine that has lost power. */
  private watch({ peer }: GatewayConnection): () => void {
    const { net, clock } = this.parts;
    const { gateway } = this;
    const { socket } = peer;
    let [heardBytes, silentMs] = [socket.bytesRead, 0];
    const look = async () => {
      const isSilent = () => this.outbox.isAwaitingAnswer && socket.bytesRead === heardBytes;
      silentMs = isSilent() ? silentMs + silenceMs : 0;
      const isGone =
        silentMs >= silenceMsMax ||
        (silentMs > 0 && !(await isAnswering({ net, clock, gateway, greetingMs })));
      if (socket.destroyed) return;
      if (isGone && isSilent()) {
        this.suspect = gateway;
        return peer.cut('it does not answer');
      }
      heardBytes = socket.bytesRead;
      // An idle link neither holds memory, nor leaves writes to the next failure of its host.
      this.outbox.flush();
      timer = clock.after(silenceMs, look);
    };
    let timer = clock.after(silenceMs, look);
    return () => timer.cancel();
  }

  private report(change: Partial<LinkStatus>): void {
    const status = { ...this.status, ...change };
    if (JSON.stringify(status) === JSON.stringify(this.status)) return;
    this.status = status;
    this.parts.onStatus(status);
  }
}
