/**
 * One run of keepalived, which elects the member that holds the virtual IP.
 *
 * A killed or frozen keepalived would leave the address on its interface, and two machines would
 * answer for it. Two leases prevent that: the kernel drops the address unless `tick` renews its
 * lifetime, and a guard process stops keepalived when the ticks stop.
 */

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { systemPath } from '#common/system/distribution';
import { runToolSync } from '#common/system/tools';
import { keepalivedConfig, statesFifo, type VrrpPlan } from './vrrp-plan.ts';

const leaseSeconds = 3;
const outputBytesMax = 2_000;

/** `$0` is the address and `$1` its interface. */
const guard = `
  setpriv --pdeathsig TERM keepalived --dont-fork --dont-respawn --log-console --no-syslog --vrrp \\
    --use-file "$PWD/keepalived.conf" --pid "$PWD/keepalived.pid" --vrrp_pid "$PWD/vrrp.pid" &
  while read -rt ${leaseSeconds} order && kill -0 $!; do
    case $order in
      renew) ip address change "$0/32" dev "$1" valid_lft ${leaseSeconds} preferred_lft ${leaseSeconds} ;;
      reload) kill -HUP $! ;;
    esac
  done
  kill $!; kill -CONT $!; wait
  ip address flush dev "$1" to "$0/32"`;

export class Keepalived {
  readonly address: string;
  isMaster = false;
  hasExited = false;
  /** The tail of keepalived's log. */
  output = '';
  private readonly folder: string;
  private readonly guard: ChildProcessWithoutNullStreams;
  private readonly exited: Promise<void>;

  constructor(folder: string, plan: VrrpPlan, onState: () => void) {
    this.folder = folder;
    this.address = plan.address;
    fs.rmSync(folder, { recursive: true, force: true });
    fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
    this.writeConfig(plan);
    const states = openFifo(join(folder, statesFifo));
    createInterface(states).on('line', (line) => {
      const state = / (MASTER|BACKUP|FAULT|STOP) /.exec(line)?.[1];
      if (state === undefined) return;
      this.isMaster = state === 'MASTER';
      onState();
    });
    this.guard = spawn('bash', ['--norc', '-c', guard, plan.address, plan.addressInterface], {
      cwd: folder,
      env: { PATH: systemPath },
    });
    const note = (text: unknown): void => {
      this.output = `${this.output}${text}`.slice(-outputBytesMax);
    };
    this.guard.on('error', note).stdin.on('error', note);
    for (const stream of [this.guard.stdout, this.guard.stderr]) stream.on('data', note);
    this.exited = new Promise((resolve) => {
      this.guard.once('close', () => {
        this.hasExited = true;
        this.isMaster = false;
        states.destroy();
        resolve();
      });
    });
  }

  tick(): void {
    if (this.guard.stdin.writable) this.guard.stdin.write(this.isMaster ? 'renew\n' : 'wait\n');
  }

  /** Applies a changed list of peers without moving the address. */
  reload(plan: VrrpPlan): void {
    this.writeConfig(plan);
    this.guard.stdin.write('reload\n');
  }

  /** A master announces its departure, so another member takes over at once. */
  async stop(): Promise<void> {
    this.guard.stdin.end();
    await this.exited;
  }

  private writeConfig(plan: VrrpPlan): void {
    fs.writeFileSync(join(this.folder, 'keepalived.conf'), keepalivedConfig(plan), { mode: 0o600 });
  }
}

/** Opens the FIFO for writing too, so that a reload of keepalived causes no EOF. */
function openFifo(path: string): Socket {
  runToolSync(['mkfifo', '--mode=600', path]);
  const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_NONBLOCK);
  return new Socket({ fd, readable: true, writable: false });
}
