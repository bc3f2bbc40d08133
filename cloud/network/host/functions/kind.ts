/** The interface between the engine and a kind of function (../../functions/DESIGN.md). */

import type { FileHandle } from 'node:fs/promises';
import type { Socket } from 'node:net';
import type { Static, TSchema } from 'typebox';
import type { Clock } from '#common';
import type { Feature } from '#common/system/distribution';
import type { HostSwitch } from '../switch.ts';
import type { Assignment } from './messages.ts';

/** Where the daemon sees the files of its kind, read-only. */
export const configFolder = '/config';
/** The daemon's only writable folder. It is in memory, and survives a daemon restart. */
export const runFolder = '/run';

export interface FunctionKind<Shape extends TSchema = TSchema> {
  /** A spec that does not match is refused. */
  readonly spec: Shape;
  /** The packages of `feature` are installed when one of `programs` is missing. */
  readonly feature: Feature;
  readonly programs: readonly string[];
  /** Runs in the foreground as a user of its own, and is restarted when it exits. */
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Ports below 1024 need none. `net_admin` comes with /dev/net/tun. */
  readonly capabilities?: readonly ('net_admin' | 'net_raw' | 'net_bind_service')[];
  /** Replaces `configFolder`, for a daemon whose security profile prescribes a path. */
  readonly configAt?: string;
  /** Paths of the machine that the daemon may read, besides /usr. */
  readonly reads?: readonly string[];
  /** Adds the device `mon0`, whose peer is on the integration bridge but is no logical port. */
  readonly monitors?: boolean;
  /** Validates new files in `configFolder`. After a failure the previous files stay in effect. */
  readonly check?: readonly string[];
  /** The pause between two calls of `observe`; 1,000 by default. */
  readonly observeMs?: number;
  /** Content by file name. Pure. */
  files(spec: Static<Shape>, ports: readonly FunctionPort[]): Readonly<Record<string, string>>;
  /** Called once for each instance in each process, also for an adopted one. */
  drive(sandbox: Sandbox): FunctionDriver<Static<Shape>>;
}

/** Its methods are never called concurrently. */
export interface FunctionDriver<Spec> {
  /**
   * Brings the running daemon to `spec`, whose files are in place. `before` is undefined if the
   * daemon has just started with these files. A failure is retried: every 50 ms while a new daemon
   * opens its sockets, and every few seconds afterwards.
   */
  apply(spec: Spec, before: Spec | undefined): Promise<void>;
  observe(spec: Spec): Promise<Observation>;
}

export interface Observation {
  /** Health and counters, as JSON. */
  readonly state: unknown;
  /** What happened since the last call, as JSON. */
  readonly events?: readonly unknown[];
}

export type FunctionPort = Assignment['ports'][number];

export interface Sandbox {
  readonly clock: Clock;
  readonly host: HostSwitch;
  /** The switch's end of `mon0`. */
  readonly monitorDevice: string;
  ports(): readonly FunctionPort[];
  /** Connects to a Unix socket in `runFolder`. The socket fails after 5 s of silence. */
  connect(name: string): Promise<Socket>;
  /** Sends `request` to that socket, half-closes it, and returns the reply (at most 4 MiB). */
  query(name: string, request: string): Promise<string>;
  /** Opens a regular file in `runFolder` for reading and writing; undefined if there is none. */
  open(name: string): Promise<FileHandle | undefined>;
  /** Runs a short command confined like the daemon, and returns its output. */
  exec(...command: readonly string[]): Promise<string>;
  /** Runs `ip`, `nft` or the like as root in the network namespace. */
  tool(program: string, ...args: readonly string[]): Promise<string>;
  /** At the memory limit, the kernel kills the daemon's present children before later ones. */
  retireChildren(): void;
  /** After SIGKILL the daemon is restarted. */
  signal(signal: NodeJS.Signals): void;
}
