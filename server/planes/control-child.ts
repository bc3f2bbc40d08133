/** One instance of the control plane, in a child process. */

import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import type { Duplex } from 'node:stream';
import { fileURLToPath } from 'node:url';
import type { Clock, Logger, Timer } from '#common';
import type { HttpTarget } from '#common/http/forwarding';
import { processorMsOfTree } from '#common/system/processes';
import { processTime } from '#common/time/timeline';
import type { DataFolder } from '#membership/folder/data-folder';
import { RpcChannel } from '#wire/rpc/rpc-channel';
import type { DataPlane, ObjectApi } from '../interfaces/plane-interfaces.ts';
import { pidFileOf, writePidFile } from '../process/pid-files.ts';
import { controlPlaneFlags, dataPlaneFlags } from '../process/supervisor.ts';
import type { Handover, ServedControlPlane } from './handover.ts';
import { type ControlRoot, linkDescriptor, type ServedDataPlane } from './handover.ts';
import { serveRows } from './remote-rows.ts';

export type ControlInput = Omit<Handover, 'data'> & { readonly data: DataPlane };

/** The second half of a start, after the database and identity. */
export type OpenServices = (objectApi: ObjectApi) => Promise<ServedControlPlane>;

/** One run of the control plane, in a child process or in this process. */
export interface ControlPlaneInstance {
  readonly pid: number | undefined;
  /** Resolves to a description of the exit. */
  readonly ended: Promise<string>;
  readonly silentMs: number;
  /** The API, if it can be called without a socket. */
  readonly api?: HttpTarget | undefined;
  open(input: ControlInput): Promise<OpenServices>;
  stop(how: 'orderly' | 'kill'): Promise<void>;
}

export interface ChildParts {
  readonly folder: DataFolder;
  readonly clock: Clock;
  readonly log: Logger;
  /** The child is killed if it does not respond for this long. */
  readonly stallMsMax: number;
}

const main = new URL('./control-plane-main.ts', import.meta.url);
const pingMs = 1_000;
/** Shorter than the data plane's own stop timeout. */
const stopMsMax = 20_000;

export class ControlChild implements ControlPlaneInstance {
  /** Resolves to a description of the exit. */
  readonly ended: Promise<string>;
  private readonly root: Promise<ControlRoot>;
  /** Counted in timer ticks, so that a machine that was suspended does not look like a stall. */
  silentMs = 0;
  private readonly parts: ChildParts;
  private readonly child: ChildProcess;
  private timer: Timer;
  private isPingPending = true;
  /** The child's processor time at the last tick; undefined once it has loaded its modules. */
  private loadingMs: number | undefined = 0;
  private killedFor: string | undefined;

  constructor(parts: ChildParts) {
    this.parts = parts;
    const { folder, clock, log } = parts;
    const flags = process.execArgv.filter(
      (flag) => !dataPlaneFlags.includes(flag) && !flag.startsWith('--inspect'),
    );
    const args = [
      ...controlPlaneFlags,
      ...flags,
      fileURLToPath(main),
      folder.root,
      String(process.pid),
    ];
    const child = spawn(process.execPath, args, {
      stdio: ['ignore', 'inherit', 'inherit', 'pipe'],
    });
    this.child = child;
    if (child.pid !== undefined) writePidFile(folder, 'control-plane', child.pid);
    const link = new RpcChannel(child.stdio[linkDescriptor] as Duplex, {
      peer: 'control plane',
      root: async () => undefined,
      onError: (error) => log.warn({ err: error }, 'a background call to the control plane failed'),
    });
    this.root = link.root<ControlRoot>();
    this.awaitReply(this.root);
    this.timer = clock.after(pingMs, () => this.tick());
    this.ended = endOf(child).then((how) => {
      this.timer.cancel();
      link.close();
      fs.rmSync(pidFileOf(folder, 'control-plane'), { force: true });
      return this.killedFor ?? how;
    });
  }

  get pid(): number | undefined {
    return this.child.pid;
  }

  /** The child reaches S3 and Swift through a socket, and does not get their handlers. */
  async open(input: ControlInput): Promise<OpenServices> {
    const root = await this.root;
    await root.ping(processTime.timeline);
    const opened = await root.open({ ...input, data: served(input.data) });
    return () => opened.openServices();
  }

  /** An orderly stop that times out also kills the child. */
  async stop(how: 'orderly' | 'kill'): Promise<void> {
    if (how === 'kill') this.kill('this member is no longer the controller');
    this.child.kill('SIGTERM');
    this.child.kill('SIGCONT');
    const limit = this.parts.clock.after(stopMsMax, () => this.kill('it did not stop in time'));
    await this.ended;
    limit.cancel();
  }

  private tick(): void {
    const { clock, stallMsMax } = this.parts;
    this.timer = clock.after(pingMs, () => this.tick());
    if (this.isPingPending) this.silentMs += this.isLoading() ? 0 : pingMs;
    else this.awaitReply(this.root.then((root) => root.ping(processTime.timeline)));
    if (this.silentMs >= stallMsMax) this.kill(`it did not respond for ${stallMsMax / 1000} s`);
  }

  /** A child cannot answer while it loads, which takes minutes on a busy machine. */
  private isLoading(): boolean {
    const { pid, loadingMs: beforeMs } = this;
    if (pid === undefined || beforeMs === undefined) return false;
    this.loadingMs = processorMsOfTree(pid);
    return this.loadingMs > beforeMs;
  }

  private awaitReply(answer: Promise<unknown>): void {
    this.isPingPending = true;
    const answered = () => {
      this.isPingPending = false;
      this.silentMs = 0;
      this.loadingMs = undefined;
    };
    // A ping fails only when the process has ended, which `ended` reports.
    answer.then(answered, () => undefined);
  }

  private kill(reason: string): void {
    this.killedFor = `was killed because ${reason}`;
    this.child.kill('SIGKILL');
  }
}

function served({ tls, tables, ...rest }: DataPlane): ServedDataPlane {
  return {
    ...rest,
    tls: tls && {
      pair: tls.tls.pair,
      authority: tls.authority,
      currentPair: async () => tls.tls.pair,
    },
    tables: serveRows(tables),
  };
}

function endOf(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.on('error', (error) => {
      if (child.pid === undefined) resolve(`could not be started: ${error.message}`);
    });
    child.once('exit', (status, signal) =>
      resolve(signal === null ? `exited with status ${status}` : `was ended by ${signal}`),
    );
  });
}
