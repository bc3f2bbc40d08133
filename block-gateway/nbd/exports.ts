/** The interface through which the NBD server finds its exports. */
import type { Duplex } from 'node:stream';
import type { IoMeter } from './io-meter.ts';

/** A range and its block status flags. */
export interface StatusRun {
  readonly bytes: number;
  readonly flags: number;
}

/** Device memory into which a write is received. Its content has no effect before `commit`. */
export interface Reservation {
  /** The views' total length is the write's length. They contain old data of any volume. */
  readonly views: readonly Buffer[];
  /** Applies the write and ends the reservation. False, with no effect, if it would wait. */
  commit(): boolean;
  /** Does nothing once the reservation has ended. */
  cancel(): void;
}

/** A block device. All ranges are sector-aligned, except those of `patch`. */
export interface NbdDevice {
  readonly sizeBytes: number;
  readNow(offset: number, length: number, target: Buffer, at: number): boolean;
  read(offset: number, length: number, target: Buffer, at: number): Promise<void>;
  writeNow(offset: number, source: Buffer, from: number, length: number): boolean;
  write(offset: number, source: Buffer, from: number, length: number): Promise<void>;
  /** Undefined without memory. `onRevoked` is the last chance to read the views. */
  reserve?(offset: number, length: number, onRevoked: () => void): Reservation | undefined;
  /** Writes part of one sector, by an atomic read-modify-write. */
  patch(offset: number, source: Buffer, from: number, length: number): Promise<void>;
  zeroNow(offset: number, length: number): boolean;
  zero(offset: number, length: number): Promise<void>;
  flush(): Promise<void>;
  prefetch(offset: number, length: number): void;
  isHole(offset: number, length: number): boolean;
  allocation(
    offset: number,
    length: number,
    runsMax: number,
  ): readonly { readonly bytes: number; readonly hole: boolean }[];
}

/** A client's origin and authenticated identity. */
export interface NbdClient {
  /** Connected through a unix socket, which file permissions protect. */
  readonly local: boolean;
  readonly tls: boolean;
  /** The identity of the client's pre-shared key. */
  readonly identity?: string;
  /** The subject of a client certificate that the cluster CA signed. */
  readonly subject?: string;
  /** Set on a compute host's socket, which may open only the disks of that host's guests. */
  readonly host?: string;
  /** The client runs on another machine than the gateway that it connected to. */
  readonly remote?: boolean;
  /** The client's IP address. */
  readonly address?: string | undefined;
  /** The client offers to keep its unflushed changes, and to resend them on its next connection. */
  readonly canResend?: boolean;
  /** The gateway that relays the client. */
  readonly via?: string;
}

/** The part of `NbdClient` that the listener determines. */
export type NbdOrigin = Pick<NbdClient, 'local' | 'host' | 'remote' | 'address'>;

export interface NbdExportInfo {
  readonly sizeBytes: number;
  readonly readOnly: boolean;
  /** The export's content never changes, so every connection reads the same data. */
  readonly isImmutable?: boolean | undefined;
  /** Meta contexts beside `base:allocation`. */
  readonly contexts: readonly string[];
}

export interface NbdAttachment extends Pick<NbdExportInfo, 'isImmutable'> {
  readonly device: NbdDevice;
  readonly readOnly: boolean;
  /** The client's offer to resend was accepted, so it gets write-back. */
  readonly mustResend?: boolean | undefined;
  readonly meter?: IoMeter | undefined;
  /** Set if the device can change its thread. No request is served before `connection.transmit`. */
  readonly place?: ((connection: MovableConnection, terms: TransmissionTerms) => void) | undefined;
  /** Whether a change that has just been applied must be flushed before it is acknowledged. */
  isWriteThrough?(): boolean;
  /** The block status of a range in a negotiated context, in at most `runsMax` runs. */
  status(context: string, offset: number, length: number, runsMax: number): readonly StatusRun[];
  /** The client has sent DISC, or the server is stopping. This call may follow `release`. */
  readonly noteEnd?: ((how: 'closed' | 'interrupted') => void) | undefined;
  /** Called once, when the connection ends. Cancels its queued requests. */
  release(): void;
}

/** A connection between two requests, on its way to another thread, which must close it. */
export interface DetachedSocket {
  readonly descriptor: number;
  /** Input that has been read from the socket, but not consumed. */
  readonly unread: Buffer;
}

export interface TransmissionTerms extends Pick<ExportRequest, 'structured' | 'contexts'> {
  readonly attachment: NbdAttachment;
}

/** A connection in its transmission phase. */
export interface MovableConnection {
  /** Starts to serve requests, or continues after `park`. */
  transmit(): void;
  /**
   * Starts no more requests. Resolves when all started requests have their replies, or the
   * connection has ended.
   */
  park(): Promise<void>;
  /** Whether `park` waits only for the client, to finish a request or to read its replies. */
  readonly isStalled: boolean;
  /**
   * Call only while the connection serves no request. If the call returns undefined, destroy the
   * connection.
   */
  detach(): DetachedSocket | undefined;
  /** A connection on the returned socket. Its end also ends this connection. */
  continueOn(socket: DetachedSocket): MovableConnection;
  /** Adds the counts of an `IoMeter` in another thread to the metrics. */
  count(counts: readonly number[]): void;
  destroy(): void;
}

/** An export that another gateway serves. */
export interface NbdRelay
  extends Pick<NbdAttachment, 'readOnly' | 'isImmutable' | 'mustResend' | 'release'> {
  /** Carries the transmission phase unchanged. */
  readonly stream: Duplex;
  readonly device: Pick<NbdDevice, 'sizeBytes'>;
}

/** The outcome of a handshake. */
export interface ExportRequest {
  readonly name: string;
  readonly client: NbdClient;
  readonly structured: boolean;
  /** The negotiated contexts, at index ID - 1. Contexts that were not selected are undefined. */
  readonly contexts: readonly (string | undefined)[];
}

export interface AttachOptions {
  readonly client: NbdClient;
  /** The negotiated contexts other than `base:allocation`. */
  readonly contexts: readonly string[];
  /** Disconnects the client. */
  readonly cut: () => void;
}

export interface NbdExports {
  /** Undefined if the export does not exist, or the client may not open it. */
  find(name: string, client: NbdClient): Promise<NbdExportInfo | undefined>;
  /** Fails with `missing` where `find` returns undefined. */
  attach(name: string, options: AttachOptions): Promise<NbdAttachment>;
  /** Chooses between `attach` and another gateway. */
  route?(
    request: ExportRequest,
    attach: () => Promise<NbdAttachment>,
  ): Promise<NbdAttachment | NbdRelay>;
  /** Undefined if the client may not list exports. */
  list(client: NbdClient): Promise<readonly string[]> | undefined;
}
