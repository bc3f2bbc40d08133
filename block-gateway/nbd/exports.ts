/** The interface through which the NBD server finds its exports. */
import type { Duplex } from 'node:stream';

/** A run of bytes and what a context says of it. */
export interface StatusRun {
  readonly bytes: number;
  readonly flags: number;
}

/** Memory of a device into which one write is received. Its content has no effect before `commit`. */
export interface Reservation {
  /** Together as long as the write. They contain old data of any volume. */
  readonly views: readonly Buffer[];
  /** Applies the write and ends the reservation. False when the write would have to wait; the reservation then remains. */
  commit(): boolean;
  /** Does nothing once the reservation has ended. */
  cancel(): void;
}

/** Made of sectors: everything but a patch begins and ends at one. */
export interface NbdDevice {
  readonly sizeBytes: number;
  readNow(offset: number, length: number, target: Buffer, at: number): boolean;
  read(offset: number, length: number, target: Buffer, at: number): Promise<void>;
  writeNow(offset: number, source: Buffer, from: number, length: number): boolean;
  write(offset: number, source: Buffer, from: number, length: number): Promise<void>;
  /** Undefined when it has no such memory now. `onRevoked` ends the reservation, and is the last chance to read its views. */
  reserve?(offset: number, length: number, onRevoked: () => void): Reservation | undefined;
  /** Changes part of one sector. Between reading the rest of it and writing it nothing else is written there. */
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

/** What is known of who asks, before any export is opened. */
export interface NbdClient {
  /** Connected through a unix socket, which the file system guards. */
  readonly local: boolean;
  readonly tls: boolean;
  /** The identity whose pre-shared key the client had. */
  readonly identity?: string;
  /** The subject of a client certificate that the cluster CA signed. */
  readonly subject?: string;
  /** The compute host that comes this way: it reaches the disks of its own guests and nothing else. */
  readonly host?: string;
  /** It runs on another machine than the gateway that it connected to. */
  readonly remote?: boolean;
  /** The gateway that relays it. */
  readonly via?: string;
}

/** What a listener knows of its clients. */
export type NbdOrigin = Pick<NbdClient, 'local' | 'host' | 'remote'>;

export interface NbdExportInfo {
  readonly sizeBytes: number;
  readonly readOnly: boolean;
  /** Meta contexts beside `base:allocation`. */
  readonly contexts: readonly string[];
}

export interface NbdAttachment {
  readonly device: NbdDevice;
  readonly readOnly: boolean;
  /** Whether a change that has just been applied must be flushed before it is acknowledged. */
  isWriteThrough?(): boolean;
  /** What a chosen context says of a range, in order from its beginning, at most `runsMax` runs. */
  status(context: string, offset: number, length: number, runsMax: number): readonly StatusRun[];
  /** Once, when the connection has ended: what it asked for and waits still has no effect any more. */
  release(): void;
}

/** An export that another gateway serves. */
export interface NbdRelay extends Pick<NbdAttachment, 'readOnly' | 'release'> {
  /** Carries the transmission phase unchanged. */
  readonly stream: Duplex;
  readonly device: Pick<NbdDevice, 'sizeBytes'>;
}

/** What a handshake has agreed on. */
export interface ExportRequest {
  readonly name: string;
  readonly client: NbdClient;
  readonly structured: boolean;
  /** The chosen contexts; the id of each is one more than its place. Empty places were not chosen. */
  readonly contexts: readonly (string | undefined)[];
}

export interface AttachOptions {
  readonly client: NbdClient;
  /** The contexts chosen beside `base:allocation`. */
  readonly contexts: readonly string[];
  /** Ends the connection from this side. */
  readonly cut: () => void;
}

export interface NbdExports {
  /** What an export is, to who may open it; undefined when there is none of this name. */
  find(name: string, client: NbdClient): Promise<NbdExportInfo | undefined>;
  /** Opens it; fails `missing` when there is none. */
  attach(name: string, options: AttachOptions): Promise<NbdAttachment>;
  /** Chooses between `attach` and another gateway. */
  route?(
    request: ExportRequest,
    attach: () => Promise<NbdAttachment>,
  ): Promise<NbdAttachment | NbdRelay>;
  /** Names to tell who asks; undefined when that is not allowed. */
  list(client: NbdClient): Promise<readonly string[]> | undefined;
}
